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
		return []string{"gpt-6.1-terra", "gpt-5.6-terra", "gpt-5.4-mini", "gpt-6-luna", "gpt-5.2", "gpt-5.1", "gpt-4.1-mini", "gpt-4o"}
	case "gemini":
		return []string{"gemini-flash-latest", "gemini-3.8-flash", "gemini-3.5-flash", "gemini-3-flash-preview", "gemini-2.5-flash"}
	case "mistral":
		return []string{"mistral-medium-latest", "mistral-small-latest", "mistral-large-latest"}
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

// ranking chooses among the models of a backend.
type ranking struct {
	record *Record
	list   []model.Info
	// elsewhere has the models that the service answers only in ways that no adapter has.
	elsewhere map[string]bool
	today     string // as YYYY-MM-DD
}

// suitable reports whether a chat model is a general one that is still served, as far as the lists say.
func (r ranking) suitable(m model.Info) bool {
	retired := m.Shutdown != "" && m.Shutdown <= r.today
	return !retired && !r.elsewhere[m.Model] && !specialised.MatchString(m.Model)
}

// chatModels returns the models that can chat, by their ranks, and otherwise in the server's order.
func (r ranking) chatModels(rank func(model.Info) int) []model.Info {
	ranks := make(map[string]int, len(r.list))
	var list []model.Info
	for _, m := range r.list {
		if slices.Contains(m.Capabilities, model.OpChat) {
			ranks[m.Model] = rank(m)
			list = append(list, m)
		}
	}

	slices.SortStableFunc(list, func(a, b model.Info) int { return cmp.Compare(ranks[a.Model], ranks[b.Model]) })
	return list
}

// best returns the chat models, best first. The unsuitable ones are last.
func (r ranking) best() []model.Info {
	names := preferred(r.record.Kind)
	n := len(names)

	return r.chatModels(func(m model.Info) int {
		rank := exactIndex(names, m.Model)
		if rank == n {
			rank += partIndex(names, m.Model)
		}
		if !r.suitable(m) {
			rank += 2*n + 1
		}
		return rank
	})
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
// refusal shows that a model isn't served. But a model that was chosen as the first of a family, or of
// the whole list, gives way to a newer one, as at Anthropic and Ollama.
func (r ranking) automatic() string {
	parts := formerlyPreferred(r.record.Kind)
	byParts := r.chatModels(func(m model.Info) int {
		if r.elsewhere[m.Model] {
			return len(parts) + 1
		}
		return partIndex(parts, m.Model)
	})
	if len(byParts) == 0 {
		return ""
	}

	first := r.record.firstChatModel()
	leading := byParts[0]
	fromSettings := r.record.First == nil && r.record.CreatedAt.IsZero() // nothing is stored of such a backend
	if fromSettings || leading.Model == first {
		return leading.Model
	}

	names := preferred(r.record.Kind)
	byName := exactIndex(names, first) < len(names)
	inFamily := len(parts) == 0 || partIndex(parts, first) < len(parts)
	follows := inFamily && !byName && r.suitable(leading)
	switch {
	case follows:
		return leading.Model
	case slices.ContainsFunc(byParts, func(m model.Info) bool { return m.Model == first }):
		return first
	}
	return r.best()[0].Model
}

// automaticFirst returns the models with the automatic one in front.
func (r ranking) automaticFirst() []model.Info { return r.withFirst(r.automatic()) }

// bestFirst returns the models with the one in front that a new backend gets.
func (r ranking) bestFirst() []model.Info {
	if best := r.best(); len(best) > 0 {
		return r.withFirst(best[0].Model)
	}
	return r.list
}

// withFirst moves one model to the front. The others keep their order, and so the embedding model stays.
func (r ranking) withFirst(name string) []model.Info {
	i := slices.IndexFunc(r.list, func(m model.Info) bool { return m.Model == name })
	if i < 0 {
		return r.list
	}
	return slices.Concat(r.list[i:i+1], r.list[:i], r.list[i+1:])
}

// successors implements model.ConnectedBackend.Successors. A model in model_settings counts as named by
// the operator: its settings, such as a guardrail in extra_body, wouldn't apply to another one.
func (r ranking) successors(retired string) (models []model.Info, exchangeable bool) {
	for name := range r.record.Models {
		if (&model.Info{Model: retired}).Named(name) {
			return nil, false
		}
	}

	unfit := func(m model.Info) bool { return m.Model == retired || !r.suitable(m) || m.LacksTools() }
	return slices.DeleteFunc(r.best(), unfit), true
}

// firstChatModel returns the chat model that the backend was connected with, or "".
func (r *Record) firstChatModel() string {
	for _, f := range r.First {
		if slices.Contains(f.Capabilities, model.OpChat) {
			return f.Model
		}
	}
	return ""
}
