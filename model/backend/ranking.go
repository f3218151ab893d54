package backend

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

// preferred returns the general chat models of a kind that are cheap and quick, best first. A model with
// exactly such a name ranks before all whose names only contain one. Review them with each "make models".
func preferred(kind string) []string {
	switch kind {
	case "openai":
		return []string{
			"gpt-6.1-terra", "gpt-5.6-terra", "gpt-5.4-mini", "gpt-6-luna", "gpt-5.2", "gpt-5.1", "gpt-4.1-mini", "gpt-4o-mini", "gpt-4o",
		}
	case "gemini":
		return []string{"gemini-flash-latest", "gemini-3.8-flash", "gemini-3.5-flash", "gemini-3-flash-preview", "gemini-2.5-flash"}
	case "mistral":
		return []string{"mistral-medium-latest", "mistral-small-latest"}
	case "deepseek":
		return []string{"deepseek-flash", "deepseek-v4-flash", "deepseek-v4-pro"}
	case "xai":
		return []string{"grok-4.3", "grok-4.7", "grok-4.6", "grok-4"}
	case "groq":
		return []string{"gpt-oss-120b", "llama-3.3-70b-versatile", "gpt-oss-20b"}
	case "openrouter":
		return []string{"openrouter/auto"}
	case "together":
		return []string{"GLM-5.3-Flash", "DeepSeek-V4.1-Flash", "gpt-oss-120b", "Llama-3.3-70B-Instruct-Turbo"}
	}
	return formerlyPreferred(kind)
}

// preferredEmbedders returns the embedding models that a new backend gets before others, best first.
func preferredEmbedders() []string {
	return []string{"text-embedding-3-small", "gemini-embedding-001", "mistral-embed", "amazon.titan-embed-text-v2:0"}
}

// formerlyPreferred returns the parts of names by which releases up to Preview 8 have chosen, best first.
// Their backends keep that choice, so this must not change.
func formerlyPreferred(kind string) []string {
	switch kind {
	case "openai":
		return []string{"gpt-5.1", "gpt-5-mini", "gpt-4.1-mini", "gpt-4o"}
	case "gemini":
		return []string{"gemini-3-flash", "gemini-2.5-flash"}
	case "mistral":
		return []string{"mistral-medium-latest", "mistral-small-latest", "mistral-large-latest"}
	case "deepseek":
		return []string{"deepseek-chat"}
	case "xai":
		return []string{"grok-4-fast", "grok-4"}
	case "groq":
		return []string{"llama-3.3-70b", "gpt-oss-120b"}
	case "openrouter":
		return []string{"openrouter/auto"}
	case "together":
		return []string{"Llama-3.3-70B-Instruct-Turbo"}
	case "anthropic":
		return []string{"claude-sonnet", "claude-haiku", "claude-opus"}
	case "bedrock":
		return []string{"claude-sonnet", "nova-pro", "claude-haiku"}
	}
	return nil
}

// specialised matches the names of models that chat, but are made for one medium or task.
var specialised = regexp.MustCompile(`(?i)(^|[^a-z])(audio|image|realtime|live|tts|transcribe|speech|ocr|search|research|moderation|` +
	`(safe)?guard|codex|fim|computer-use|robotics|voxtral|orpheus|lyria|compound|multi-agent|turbo-instruct)([^a-z]|$)`)

// earlyClaude matches the models that Anthropic retired so long ago that the public lists have no date.
var earlyClaude = regexp.MustCompile(`^claude-(instant|2|3)\b`)

// ranking chooses among the models of a backend.
type ranking struct {
	record *Record
	list   []model.Info
	// elsewhere has the models that the service answers only in ways that no adapter has.
	elsewhere map[string]bool
	// disputed has the models about whose prices the public lists disagree.
	disputed map[string]bool
	today    string // as YYYY-MM-DD
	// tiers has the models that the operator has named. It may be nil.
	tiers *model.Connected
}

// suitable reports whether a chat model is a general one that is still served, as far as the lists say.
func (r ranking) suitable(m model.Info) bool { return r.general(m) && !r.expired(m) }

// general reports whether a chat model can serve any agent.
func (r ranking) general(m model.Info) bool {
	return !r.elsewhere[m.Model] && !specialised.MatchString(m.Model)
}

// expired reports whether the day of a model's shutdown has passed. The server may serve it all the same.
func (r ranking) expired(m model.Info) bool {
	if m.Shutdown == "" {
		return r.record.Kind == "anthropic" && earlyClaude.MatchString(m.Model)
	}
	return m.Shutdown <= r.today
}

// eligible reports whether the node may choose a model for an operation by itself.
func (r ranking) eligible(m model.Info, operation string) bool {
	return slices.Contains(m.Capabilities, operation) && !m.NamedOnly
}

// sorted returns the models that are eligible for an operation by their ranks, and those of one rank by
// their names. Models that are unranked keep the server's order.
func (r ranking) sorted(operation string, rank func(model.Info) int, unranked func(model.Info) bool) []model.Info {
	ranks := make(map[string]int, len(r.list))
	var list []model.Info
	for _, m := range r.list {
		if r.eligible(m, operation) {
			ranks[m.Model] = rank(m)
			list = append(list, m)
		}
	}

	slices.SortStableFunc(list, func(a, b model.Info) int {
		if order := cmp.Compare(ranks[a.Model], ranks[b.Model]); order != 0 || unranked(a) {
			return order
		}
		return compareNames(a.Model, b.Model)
	})
	return list
}

// listIsOperators reports whether the operator decides the order of the server's list. That of a
// provider means nothing.
func (r ranking) listIsOperators() bool {
	isCompatible := r.record.Kind == "openai" && !sameServer(DefaultURL("openai"), r.record.URL)
	return isCompatible || isOwnServer(r.record.Kind)
}

// best returns the chat models, best first. The disputed ones come late, then the expired ones, and
// those that aren't general last.
func (r ranking) best() []model.Info {
	names := preferred(r.record.Kind)
	n := len(names)

	unranked := func(m model.Info) bool { return r.listIsOperators() && partIndex(names, m.Model) == n }
	return r.sorted(model.OpChat, func(m model.Info) int {
		rank := exactIndex(names, m.Model)
		if rank == n {
			rank += partIndex(names, m.Model)
		}

		ranks := 2*n + 1
		switch {
		case !r.general(m):
			rank += 3 * ranks
		case r.expired(m):
			rank += 2 * ranks
		case r.disputed[m.Model]:
			rank += ranks
		}
		return rank
	}, unranked)
}

// embedder returns the best embedding model, or "". The one that the backend was connected with stays
// while it is listed, because vectors of different models can't be compared.
func (r ranking) embedder() string {
	names := append([]string{r.record.firstWith(model.OpEmbed)}, preferredEmbedders()...)
	if r.listIsOperators() {
		names = nil
	}

	rank := func(m model.Info) int {
		i := exactIndex(names, m.Model)
		if i > 0 && r.disputed[m.Model] {
			return len(names) + 1
		}
		return i
	}
	return nameOfFirst(r.sorted(model.OpEmbed, rank, func(model.Info) bool { return r.listIsOperators() }))
}

// exactIndex returns the position of a model's name, with or without its maker's, or else len(names).
func exactIndex(names []string, name string) int {
	if i := slices.IndexFunc(names, func(n string) bool { return n == name || n == path.Base(name) }); i >= 0 {
		return i
	}
	return len(names)
}

// partIndex returns the position of the first part that a model's name contains, or else len(parts).
func partIndex(parts []string, name string) int {
	if i := slices.IndexFunc(parts, func(part string) bool { return strings.Contains(name, part) }); i >= 0 {
		return i
	}
	return len(parts)
}

// automatic returns the chat model that serves the automatic tiers of a connected backend, or "".
//
// It is the one that the backend was connected with, while the server lists it: only the server's own
// refusal shows that a model isn't served. After that, the gateway may prefer another (see delisted).
func (r ranking) automatic() string {
	if !r.record.keepsFirst() {
		return r.formerChoice()
	}

	if name := r.kept(); name != "" {
		return name
	}
	return nameOfFirst(r.best())
}

// formerChoice returns what releases up to Preview 8 choose from the list. They ignore Record.First.
func (r ranking) formerChoice() string {
	parts := formerlyPreferred(r.record.Kind)

	rank := func(m model.Info) int {
		if r.elsewhere[m.Model] {
			return len(parts) + 1
		}
		return partIndex(parts, m.Model)
	}
	return nameOfFirst(r.sorted(model.OpChat, rank, func(model.Info) bool { return true }))
}

// kept returns the model that the backend was connected with, or the one that it has given way to: the
// newest of its family at Anthropic, and the first suitable one at an own server. It returns "" if the
// list has neither.
func (r ranking) kept() string {
	kind := r.record.Kind
	first := r.record.firstChatModel()
	parts := formerlyPreferred(kind)
	family := partIndex(parts, first)
	followsFamily := kind == "anthropic" && family < len(parts)
	follows := followsFamily || isOwnServer(kind)

	sameRank := func(model.Info) int { return 0 }
	for _, m := range r.sorted(model.OpChat, sameRank, func(model.Info) bool { return !followsFamily }) {
		takesOver := follows && partIndex(parts, m.Model) == family && r.suitable(m) && !r.tiers.Reserves(m)
		if m.Model == first || takesOver {
			return m.Model
		}
	}

	if isOwnServer(kind) || kind == "azure" { // it serves only what the operator has deployed
		return nameOfFirst(slices.DeleteFunc(r.best(), r.tiers.Reserves))
	}
	return ""
}

// delisted implements model.ConnectedBackend.Delisted. A model that leaves the backend's geography counts
// as delisted, so that it serves no automatic tier even if there is no other.
func (r ranking) delisted() string {
	if r.record.keepsFirst() && r.kept() == "" {
		return r.record.firstChatModel()
	}
	return r.onlyAbroad(model.OpChat)
}

// onlyAbroad returns a model for an operation if all such models leave the backend's geography, or else "".
func (r ranking) onlyAbroad(operation string) string {
	if slices.ContainsFunc(r.list, func(m model.Info) bool { return r.eligible(m, operation) }) {
		return ""
	}
	return nameOfFirst(slices.DeleteFunc(slices.Clone(r.list), func(m model.Info) bool {
		return !slices.Contains(m.Capabilities, operation)
	}))
}

func nameOfFirst(models []model.Info) string {
	if len(models) == 0 {
		return ""
	}
	return models[0].Model
}

// automaticFirst returns the models with the automatic ones in front. Without a stored embedding model,
// the server's first one stays in use.
func (r ranking) automaticFirst() []model.Info {
	i := slices.IndexFunc(r.list, func(m model.Info) bool { return r.eligible(m, model.OpEmbed) })
	if i >= 0 && r.record.firstWith(model.OpEmbed) == "" {
		return r.withFirst(r.automatic(), r.list[i].Model)
	}
	return r.withFirst(r.automatic(), r.embedder())
}

// bestFirst returns the models with those in front that a new backend gets.
func (r ranking) bestFirst() []model.Info { return r.withFirst(nameOfFirst(r.best()), r.embedder()) }

// withFirst moves two models before the others of their operations.
func (r ranking) withFirst(chat, embedder string) []model.Info {
	embeds := func(m model.Info) bool { return slices.Contains(m.Capabilities, model.OpEmbed) }
	list := r.list
	if i := slices.IndexFunc(list, embeds); i >= 0 && list[i].Model != embedder {
		list = moveToFront(list, embedder)
	}
	return moveToFront(list, chat)
}

func moveToFront(list []model.Info, name string) []model.Info {
	i := slices.IndexFunc(list, func(m model.Info) bool { return m.Model == name })
	if i < 0 {
		return list
	}
	return slices.Concat(list[i:i+1], list[:i], list[i+1:])
}

// successors implements model.ConnectedBackend.Successors. A model in model_settings counts as named by
// the operator: its settings, such as a guardrail in extra_body, wouldn't apply to another one.
func (r ranking) successors(retired string) (models []model.Info, exchangeable bool) {
	for name := range r.record.Models {
		if (&model.Info{Model: retired}).Named(name) {
			return nil, false
		}
	}

	unfit := func(m model.Info) bool {
		return m.Model == retired || !r.general(m) || r.disputed[m.Model] || m.LacksTools()
	}
	return slices.DeleteFunc(r.best(), unfit), true
}
