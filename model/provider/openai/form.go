package openai

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
)

// form is how a model wants its requests where that differs from its service's dialect. It is learned from refusals.
type form struct {
	// bound is the name of the parameter that limits the output, "" if the dialect's.
	bound string
	// tooMuch is the smallest bound that was refused as too large; such a bound is left out, because the model's own is lower. 0 means
	// that none was.
	tooMuch int64
	// noBound leaves out the bound of this call, because the prompt leaves less room than that. It isn't remembered.
	noBound bool
	// dialect is that of the model's own vendor, if the server only passes requests on to it; nil means the server's.
	dialect *dialect
	// oneSystem means that the model's template allows only one system message, at the beginning.
	oneSystem bool
	// alternate means that it allows no two messages of the user in a row.
	alternate bool
	// joinsTexts means that a message's content can't be a list of texts.
	joinsTexts bool
	// refused are the tuning parameters that the model refuses with these values.
	refused params.Set
	// plainJSON means that answers in JSON can't follow a schema.
	plainJSON bool
	// without has the other parameters, and members of messages, that the model refuses.
	without map[string]bool
	// api is the API that serves the request, "" if no refusal has shown that.
	api string
	// effortNone turns reasoning off, which Chat Completions requires of some models if they get tools.
	effortNone bool
	// leastBound is the smallest bound that the API takes, if a smaller one was refused.
	leastBound int64
	// noReasoning leaves out earlier reasoning that the server can't decrypt. It isn't remembered.
	noReasoning bool
	// learned means that this call has changed the form.
	learned bool
}

// remember keeps the form of a call that has succeeded, without what concerns only its conversation.
func (p *Provider) remember(ctx context.Context, name string, req *model.ChatRequest, f form) {
	if f.learned {
		f.noBound, f.noReasoning, f.learned = false, false, false
		p.forms.Keep(ctx, name, req, f)
	}
}

// omit returns the form without a parameter, and false if it was left out already.
func (f form) omit(param string) (form, bool) {
	known, without := f.without[param], map[string]bool{param: true}
	maps.Copy(without, f.without) // which other calls share
	f.without = without
	return f, !known
}

// mayLearn reports whether a refusal with this status can be about the form of a request.
func mayLearn(status int, err error) bool {
	return status >= 400 && status < 500 && status != http.StatusUnauthorized && status != http.StatusTooManyRequests ||
		status >= 500 && params.MayBeAtFault(err)
}

// optional are the parameters that may be left out beside those that tune an answer, because they say
// what the service also knows otherwise, or can be made up for (stop).
var optional = []string{
	"stop", "parallel_tool_calls", "stream_options", "strict", "name",
	reasoningContent, reasoningDetails, reasoning, "extra_content", cacheParam,
}

// refusing are the words by which services say that they don't have a parameter, in contrast to a value that isn't valid.
var refusing = []string{
	"unsupported", "not supported", "not support", "unrecognized", "unknown", "unexpected", "not permitted", "not allowed", "extra_forbidden",
	"cannot find field", "unavailable",
}

// exceeding are the words by which services say that a bound is too large.
var exceeding = []string{"too large", "at most", "must be below", "less than or equal", "cannot be greater", "exceed", "<="}

// statedMaximum finds the model's maximum output in a refusal. A run's bound falls with each call,
// and would otherwise be refused each time.
var statedMaximum = regexp.MustCompile(`at most (\d{1,9}) completion tokens`)

// signs are texts in refusals that show which vendor's rules hold for a model.
var signs = []struct{ text, dialect string }{
	{"thought_signature", "gemini"},
	{"thought signature", "gemini"},
	{"reasoning_content` in the thinking mode must be passed back", "deepseek"},
	{"must be a-z, a-z, 0-9, with a length of 9", "mistral"},
}

// mistralCodes are Mistral's error codes for the id of a tool call and for the order of messages.
var mistralCodes = []string{"3280", "3230"}

// learn returns the form that a refusal asks for, and false if it asks for none.
func (f form) learn(err error, body *chatRequest) (form, bool) {
	status, said := refusalOf(err)
	if !mayLearn(status, err) {
		return f, false
	}
	if next, ok := f.learnBound(said, status, body); ok {
		return next, true
	}
	if !f.oneSystem && refusesSystem(said) {
		f.oneSystem = true
		return f, true
	}
	if !f.alternate && refusesSystem(said) && said.any([]string{"alternate"}) {
		f.alternate = true
		return f, true
	}
	for _, sign := range signs {
		if f.dialect == nil && strings.Contains(said.text, sign.text) {
			f.dialect, _ = dialectOf(sign.dialect, "")
			return f, true
		}
	}
	if f.dialect == nil && slices.Contains(mistralCodes, said.code) {
		f.dialect, _ = dialectOf("mistral", "")
		return f, true
	}
	if next, ok := f.learnUnsupported(said, body); ok {
		return next, true
	}
	if body.StreamOptions != nil && said.any([]string{"stream_options", "include_usage"}) { // however it is worded
		return f.omit("stream_options")
	}
	return f.learnOptional(err, said, body.tuned, body.lists)
}

// learnOptional leaves out the tuning parameter that a refusal names. If it names none, lists of
// texts or hints may be at fault: servers word that in too many ways.
func (f form) learnOptional(err error, said refused, sent *model.ChatRequest, lists bool) (form, bool) {
	named, hints := params.Refused(sent, said.whole()), params.Of(sent)&params.Hints
	switch {
	case !params.MayBeAtFault(err):
		return f, false
	case named == 0 && lists && !f.joinsTexts:
		f.joinsTexts = true
		return f, true
	}
	f.refused |= cmp.Or(named, hints)
	return f, named|hints != 0
}

// learnUnsupported learns from a refusal that names a parameter which the model doesn't have.
func (f form) learnUnsupported(said refused, body *chatRequest) (form, bool) {
	if !said.any(refusing) {
		return f, false
	}
	if len(body.ResponseFormat) > 0 && said.names("response_format") && !f.plainJSON {
		f.plainJSON = true
		return f, true
	}
	if len(body.Tools) > 0 && body.ReasoningEffort == "" && said.names("reasoning_effort") && !f.effortNone {
		f.effortNone = true // it is the model's default effort that is refused
		return f, true
	}
	for _, param := range slices.Concat(optional, body.returnedMembers()) {
		if said.names(param) && !f.without[param] {
			return f.omit(param)
		}
	}
	return f, false
}

// learnBound learns from a refusal of the limit on the output.
func (f form) learnBound(said refused, status int, body *chatRequest) (form, bool) {
	sent, name := body.bound()
	if sent == 0 {
		return f, false
	}
	if said.names(name) && said.any(refusing) && f.bound == "" {
		f.bound = map[string]string{"max_tokens": "max_completion_tokens", "max_completion_tokens": "max_tokens"}[name]
		return f, true
	}
	about := said.names("max_tokens") || said.names("max_completion_tokens") || said.any([]string{"max_new_tokens", "completion", "tokens per minute"})
	if !about {
		return f, false
	}
	return f.learnTooLarge(said, status, sent)
}

// learnTooLarge learns from a refusal that may say that the bound sent is too large.
func (f form) learnTooLarge(said refused, status int, sent int64) (form, bool) {
	switch {
	case !said.any(exceeding) && status != http.StatusRequestEntityTooLarge:
		return f, false
	case status == http.StatusRequestEntityTooLarge || said.any([]string{"context length", "input", "prompt", "in the messages"}):
		f.noBound = true
	default:
		f.tooMuch = sent
		if stated := statedMaximum.FindStringSubmatch(said.text); stated != nil {
			maximum, _ := strconv.ParseInt(stated[1], 10, 64) // it has at most nine digits
			f.tooMuch = min(sent, maximum+1)
		}
	}
	return f, true
}

// defersToGateway reports whether f would drop a run's limit after Groq's 413, and notes that in the
// trace. Unlike a full context, the account's rate limit doesn't bound an answer without a limit.
func (f form) defersToGateway(ctx context.Context, err error) bool {
	status, _ := refusalOf(err)
	trace := model.TraceOf(ctx)

	trace.LimitRefused = trace.KeepLimit && f.noBound && status == http.StatusRequestEntityTooLarge
	return trace.LimitRefused
}

// refused is what a service says about a request.
type refused struct{ text, param, code string }

func newRefused(e *apiError) refused {
	return refused{strings.ToLower(e.Code + " " + e.Type + " " + e.Message), e.Param, e.Code}
}

// whole returns the field at fault and the message.
func (r refused) whole() string { return r.param + ": " + strings.TrimSpace(r.text) }

func (r refused) any(words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(r.text, w) })
}

func (r refused) names(param string) bool { return r.param == param || mentions(r.text, param) }

// returnedMembers returns the names of what the messages and their tool calls return to the service, sorted.
func (r *chatRequest) returnedMembers() []string {
	all := Members{}
	for _, m := range r.Messages {
		maps.Copy(all, m.More)
		for _, call := range m.ToolCalls {
			maps.Copy(all, call.More)
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// bound returns the limit on the output, with the name of its parameter.
func (r *chatRequest) bound() (int64, string) {
	switch {
	case r.MaxTokens != nil:
		return *r.MaxTokens, "max_tokens"
	case r.MaxCompletionTokens != nil:
		return *r.MaxCompletionTokens, "max_completion_tokens"
	}
	return 0, ""
}

// mentions reports whether a text has the name of a parameter as a word. Names that are ordinary words count only in quotes or at the end of a path.
func mentions(text, param string) bool {
	if !strings.Contains(param, "_") {
		return strings.HasSuffix(text, ": "+param) || strings.Contains(text, "."+param+":") || slices.ContainsFunc([]string{"'", `"`, "`"}, func(q string) bool { return strings.Contains(text, q+param+q) })
	}
	for rest := text; ; {
		at := strings.Index(rest, param)
		if at < 0 {
			return false
		}
		end := at + len(param)
		if (at == 0 || !wordByte(rest[at-1])) && (end == len(rest) || !wordByte(rest[end])) {
			return true
		}
		rest = rest[end:]
	}
}

func wordByte(b byte) bool { return b == '_' || b >= 'a' && b <= 'z' || b >= '0' && b <= '9' }
