package backend

import (
	"slices"

	"github.com/nexixai/agentos/model"
)

// keptMark is the only capability of the last entry of Record.First, which repeats the chat model's name.
// It says that the backend keeps that model. Releases up to Preview 8 store such an entry unchanged, and
// skip it as a duplicate. They would drop a new field, so that members could disagree about the record.
const keptMark = "kept"

// keepsFirst reports whether the backend keeps the chat model that it was connected with. Otherwise an
// earlier release or a setting has defined it, or it had no chat model.
func (r *Record) keepsFirst() bool { return r.firstWith(keptMark) != "" }

// firstChatModel returns the chat model that the backend was connected with, or "".
func (r *Record) firstChatModel() string { return r.firstWith(model.OpChat) }

func (r *Record) firstWith(capability string) string {
	for _, f := range r.First {
		if slices.Contains(f.Capabilities, capability) {
			return f.Model
		}
	}
	return ""
}

// firstOf returns the first model for each operation, and the mark that keeps the chat model.
func firstOf(list []model.Info) []First {
	var r Record
	for _, op := range []string{model.OpChat, model.OpEmbed} {
		if i := slices.IndexFunc(list, func(m model.Info) bool { return slices.Contains(m.Capabilities, op) }); i >= 0 {
			r.First = append(r.First, First{Model: list[i].Model, Capabilities: list[i].Capabilities})
		}
	}

	if name := r.firstChatModel(); name != "" {
		return append(r.First, First{Model: name, Capabilities: []string{keptMark}})
	}
	return r.First
}

// firstAfterPut returns the automatic models of a backend that is put. One that keeps its server keeps them.
func (b *Backends) firstAfterPut(rec, old *Record, listed []model.Info) []First {
	if old == nil || old.Kind != rec.Kind || !sameServer(old.URL, rec.URL) {
		return firstOf(b.rank(rec, listed).bestFirst())
	}

	ranked := b.rank(rec, listed) // without the former models, which would stand for a missing list
	kept := *rec
	kept.First = old.First
	ranked.record = &kept

	if rec.leavesGeography(old.firstChatModel()) {
		return firstOf(ranked.bestFirst())
	}

	models := ranked.automaticFirst()
	if name := ranked.delisted(); name != "" && listed != nil { // its price goes on limiting its successor's
		models = slices.Concat([]model.Info{{Model: name, Capabilities: []string{model.OpChat}}}, models)
	}
	return firstOf(models)
}
