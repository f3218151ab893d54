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

// earlyClaude matches the models that Anthropic retired so long ago that the public lists have no date.
var earlyClaude = regexp.MustCompile(`^claude-(instant|2|3)\b`)

// followsList reports whether a kind's automatic model gives way to one of its family that is listed
// before it. These services list their newest models first, or have only what the operator has deployed.
func followsList(kind string) bool {
	return isOwnServer(kind) || slices.Contains([]string{"anthropic", "bedrock", "azure"}, kind)
}

// ranking chooses among the models of a backend.
type ranking struct {
	record *Record
	list   []model.Info
	// elsewhere has the models that the service answers only in ways that no adapter has.
	elsewhere map[string]bool
	today     string // as YYYY-MM-DD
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

// best returns the chat models, best first. The expired ones come late, and those that aren't general last.
func (r ranking) best() []model.Info {
	names := preferred(r.record.Kind)
	n := len(names)

	return r.chatModels(func(m model.Info) int {
		rank := exactIndex(names, m.Model)
		if rank == n {
			rank += partIndex(names, m.Model)
		}

		ranks := 2*n + 1
		if !r.general(m) {
			rank += 2 * ranks
		} else if r.expired(m) {
			rank += ranks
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

	return nameOfFirst(r.chatModels(func(m model.Info) int {
		if r.elsewhere[m.Model] {
			return len(parts) + 1
		}
		return partIndex(parts, m.Model)
	}))
}

// kept returns the model that the backend was connected with, or the one that it has given way to. It
// returns "" if the list has neither.
func (r ranking) kept() string {
	first := r.record.firstChatModel()
	parts := formerlyPreferred(r.record.Kind)
	family := partIndex(parts, first)
	hasFamily := len(parts) == 0 || family < len(parts)
	follows := hasFamily && followsList(r.record.Kind)

	for _, m := range r.list {
		if !slices.Contains(m.Capabilities, model.OpChat) {
			continue
		}

		takesOver := follows && partIndex(parts, m.Model) == family && r.suitable(m) && !r.tiers.Reserves(m)
		if m.Model == first || takesOver {
			return m.Model
		}
	}

	if isOwnServer(r.record.Kind) { // it serves what the operator has loaded, and has no prices
		return nameOfFirst(slices.DeleteFunc(r.best(), r.tiers.Reserves))
	}
	return ""
}

// delisted implements model.ConnectedBackend.Delisted.
func (r ranking) delisted() string {
	if !r.record.keepsFirst() || r.kept() != "" {
		return ""
	}
	return r.record.firstChatModel()
}

func nameOfFirst(models []model.Info) string {
	if len(models) == 0 {
		return ""
	}
	return models[0].Model
}

// automaticFirst returns the models with the automatic one in front.
func (r ranking) automaticFirst() []model.Info { return r.withFirst(r.automatic()) }

// bestFirst returns the models with the one in front that a new backend gets.
func (r ranking) bestFirst() []model.Info { return r.withFirst(nameOfFirst(r.best())) }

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

	unfit := func(m model.Info) bool { return m.Model == retired || !r.general(m) || m.LacksTools() }
	return slices.DeleteFunc(r.best(), unfit), true
}
