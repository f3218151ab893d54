package vendors

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// answer is what the model says, in the common form.
type answer struct {
	thoughts  string
	signature string // of the thoughts, or of the first call
	text      string
	calls     []called
	end       string // stop, length, tool_calls or content_filter
	usage     Usage

	silence  time.Duration
	breaks   bool // the connection breaks in the middle
	late     bool // the service fails in the middle
	nonsense bool
	pauses   []Pause
	bursts   *BurstWriter // nil unless the answer is streamed in bursts
}

// sign returns the signature that a service gives to a text. It is checked when the text comes back.
func sign(service, text string) string {
	sum := sha256.Sum256([]byte(service + "\x00" + text))
	return "sig+" + hex.EncodeToString(sum[:]) + "=="
}

// directive returns the first line of the user's last text that is one, as words.
func directive(text string) []string {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); len(line) > 1 && line[0] == '/' && line[1] >= 'a' && line[1] <= 'z' {
			words := strings.Fields(line[1:])
			if !strings.Contains(words[0], "/") {
				return append(words, "", "")
			}
		}
	}
	return []string{"", "", ""}
}

// decide returns the model's answer, or a refusal if the prompt asks for one.
func (s *Server) decide(r *request) (*answer, *refusal) {
	if rule := s.rule.Load(); rule != nil {
		return s.play(*rule, r), nil
	}
	last := r.last()
	words := directive(r.turns[last].text)
	if words[0] == "fail" && s.fails(r.turns[last].text, words[2]) {
		return nil, &refusal{class: words[1]}
	}
	rounds, results := 0, []string(nil)
	for _, t := range r.turns[last+1:] {
		if len(t.calls) > 0 {
			rounds++
		}
		if t.role == "tool" {
			results = append(results, t.text)
		}
	}
	a := &answer{end: "stop"}
	a.say(r, words, results)
	for _, i := range wanted(r, words[0], rounds) {
		t := r.tools[i]
		arguments, _ := json.Marshal(instance(t.schema, t.name))
		if words[0] == "badcall" {
			arguments = arguments[:len(arguments)-1]
		}
		a.calls = append(a.calls, called{id: s.id(), name: t.name, arguments: string(arguments)})
	}
	if len(a.calls) > 0 {
		a.text, a.end = "", "tool_calls"
	}
	if words[0] == "think" || r.thinks || r.model.Thinks && len(a.calls) > 0 {
		a.think(r)
	}
	a.measure(r)
	return a, nil
}

// say sets the answer's text and the way in which it arrives.
func (a *answer) say(r *request, words, results []string) {
	a.text = r.turns[r.last()].text
	switch words[0] {
	case "tools", "parallel", "badcall":
		a.text = "done: " + join(results)
	case "words":
		n, _ := strconv.Atoi(words[1])
		a.text = strings.TrimSpace(strings.Repeat("word ", min(n, 1_000_000)))
	case "slow":
		a.silence, _ = time.ParseDuration(words[1])
	case "filtered":
		a.text, a.end = "I", "content_filter"
	case "cut":
		a.breaks = true
	case "late":
		a.late = true
	case "nonsense":
		a.nonsense = true
	}
	if r.format != "" && words[0] != "filtered" {
		raw, _ := json.Marshal(instance(r.schema, "answer"))
		if r.schema != nil || !json.Valid([]byte(a.text)) {
			a.text = string(raw)
		}
	}
}

// wanted returns the indexes of the tools to call now.
func wanted(r *request, word string, rounds int) []int {
	n := min(2, len(r.tools))
	if n == 0 || r.choice == "none" {
		return nil
	}
	for i, t := range r.tools {
		if t.name == r.choice && rounds == 0 {
			return []int{i}
		}
	}
	switch {
	case word == "parallel" && !r.single:
		if rounds == 0 {
			return []int{0, 1}[:n]
		}
		return nil
	case word == "tools", word == "parallel":
		if rounds < n {
			return []int{rounds}
		}
		return nil
	case word == "badcall" && rounds == 0, r.choice == "required" && rounds == 0:
		return []int{0}
	}
	return nil
}

// measure cuts the answer at the bound, and counts.
func (a *answer) measure(r *request) {
	input := r.input()
	a.usage = Usage{Input: input, Cached: input / 4, Written: input / 8, Thoughts: tokens(a.thoughts)}
	left := r.bound
	if r.bound == 0 {
		left = r.model.Context - input
		if r.model.Output > 0 {
			left = min(left, r.model.Output)
		}
	}
	left = max(left-a.usage.Thoughts, 0)
	cut := func(text string) string {
		if tokens(text) > left {
			text, a.end = strings.ToValidUTF8(text[:left*4], ""), "length"
		}
		left -= tokens(text)
		return text
	}
	a.text = cut(a.text)
	a.usage.Output = a.usage.Thoughts + tokens(a.text)
	for i := range a.calls {
		a.calls[i].arguments = cut(a.calls[i].arguments)
		a.usage.Output += tokens(a.calls[i].arguments)
	}
}

// instance returns a small value that fits a schema. name is that of the property.
func instance(schema any, name string) any {
	s, _ := schema.(map[string]any)
	if list, ok := s["enum"].([]any); ok && len(list) > 0 {
		return list[0]
	}
	if v, ok := s["const"]; ok {
		return v
	}
	kind, _ := s["type"].(string)
	if kinds := texts(s["type"]); len(kinds) > 0 {
		kind = kinds[0]
	}
	switch kind {
	case "string":
		return name
	case "integer", "number":
		if least, ok := s["minimum"]; ok {
			return least
		}
		return 1
	case "boolean":
		return true
	case "array":
		return []any{instance(s["items"], name)}
	case "null":
		return nil
	case "object", "":
		object := map[string]any{}
		properties, _ := s["properties"].(map[string]any)
		for _, p := range texts(s["required"]) {
			object[p] = instance(properties[p], p)
		}
		return object
	}
	return nil
}

func (a *answer) think(r *request) {
	a.thoughts = "The user wants something. I think about it."
	a.signature = sign(r.service.Name, a.thoughts)
}
