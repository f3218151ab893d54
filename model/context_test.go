package model_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/model"
)

// session is a growing history with the cut of its latest request.
type session struct {
	history      []model.Message
	task, newest int
	cut          model.Cut
}

// text returns about size bytes that differ from those of every other message.
func (s *session) text(size int) string {
	return fmt.Sprintf("#%d ", len(s.history)) + strings.Repeat("wörd ", size/6)
}

func (s *session) ask(size int) {
	if len(s.history) > 0 {
		s.history = append(s.history, model.Message{Role: "assistant", Content: s.text(60)})
	}
	s.task, s.newest, s.cut.Temporary = len(s.history), len(s.history)+1, false
	s.history = append(s.history, model.Message{Role: "user", Content: s.text(size)})
}

func (s *session) step(arguments int, results ...int) {
	s.newest = len(s.history)
	answer := model.Message{Role: "assistant"}
	for i := range results {
		answer.ToolCalls = append(answer.ToolCalls, model.ToolCall{
			ID: fmt.Sprint(s.newest, "-", i), Name: "read", Arguments: fmt.Appendf(nil, `{"text":%q,"n":7}`, s.text(arguments)),
		})
	}
	s.history = append(s.history, answer)
	for i, size := range results {
		s.history = append(s.history, model.Message{Role: "tool", ToolCallID: answer.ToolCalls[i].ID, Content: s.text(size)})
	}
}

func (s *session) request(budget int) []model.Message {
	s.cut = model.BuildContext(nil, s.history, s.task, s.cut, budget)
	return s.cut.Apply(s.history, s.task)
}

// checkForm fails unless a vendor would accept the messages.
func checkForm(t *rapid.T, sent []model.Message) {
	if sent[0].Role != "user" {
		t.Fatalf("the request begins with %s", sent[0].Role)
	}
	var open []string
	for i, m := range sent {
		if m.Role == "tool" {
			if len(open) == 0 || open[0] != m.ToolCallID {
				t.Fatalf("message %d answers %s, and %v are open", i, m.ToolCallID, open)
			}
			open = open[1:]
		} else if len(open) > 0 || i > 0 && m.Role == sent[i-1].Role {
			t.Fatalf("message %d of %s follows %s, and %v are open", i, m.Role, sent[i-1].Role, open)
		}
		for _, c := range m.ToolCalls {
			var arguments struct{ N int }
			if err := json.Unmarshal(c.Arguments, &arguments); err != nil || arguments.N != 7 {
				t.Fatalf("the arguments are %s: %v", c.Arguments, err)
			}
			open = append(open, c.ID)
		}
		if !utf8.ValidString(m.Content) {
			t.Fatalf("message %d isn't UTF-8", i)
		}
	}
	if len(open) > 0 {
		t.Fatalf("%v have no results", open)
	}
}

// checkPriorities fails if the request lacks something although something less important is whole.
func (s *session) checkPriorities(t *rapid.T, sent []model.Message, before model.Cut, budget int) {
	task := s.history[s.task]
	if !slices.ContainsFunc(sent, func(m model.Message) bool { return m.Content == task.Content }) {
		t.Fatal("the task is lost")
	}
	room, newest := budget-model.Size(s.history[s.task:s.task+1]), s.history[s.newest:]
	if size := model.Size(sent); size > budget && room > 4000 {
		t.Fatalf("%d bytes are sent", size)
	}
	old := sent[:len(sent)-len(newest)]
	if len(newest) > 0 && model.Size(newest) < room/2-100 && !reflect.DeepEqual(sent[len(old)+1:], newest[1:]) {
		t.Fatal("the newest results are cut")
	}
	if own := s.history[s.task+1 : s.newest]; s.cut.Steps > max(before.Steps, s.task) && 800*len(own) < room/8 {
		t.Fatalf("the task has only %d messages of old steps, and loses some", len(own))
	}
	if s.cut.Turns == before.Turns {
		return
	}
	if slices.ContainsFunc(old, func(m model.Message) bool { return m.Role == "tool" && len(m.Content) > 512 }) {
		t.Fatal("dialogue is dropped, and an old result is whole")
	}
	dialogue := slices.DeleteFunc(slices.Clone(s.history[before.Turns:s.task]), func(m model.Message) bool { return m.InStep() })
	if size := model.Size(dialogue); size < room*3/8-100 {
		t.Fatalf("a dialogue of only %d bytes is cut", size)
	}
}

// Whatever a session does, each request fits, is well-formed and keeps what matters most.
//
// Requirements: A2.
func TestBuildContext_Properties(t *testing.T) {
	t.Parallel()
	sizes := rapid.SampledFrom([]int{0, 50, 300, 600, 2000, 2000, 5000, 30_000})
	rapid.Check(t, func(t *rapid.T) {
		var s session
		budget := rapid.IntRange(2000, 40_000).Draw(t, "budget")
		for i := range rapid.IntRange(1, 40).Draw(t, "requests") {
			if i == 0 || rapid.IntRange(0, 2).Draw(t, "kind") == 0 {
				s.ask(sizes.Draw(t, "task"))
			} else {
				s.step(sizes.Draw(t, "arguments")/4, rapid.SliceOfN(sizes, 1, 3).Draw(t, "results")...)
			}
			before, size := s.cut, model.Size(s.history)
			before.NewestBytes = 0
			sent := s.request(budget)
			checkForm(t, sent)
			s.checkPriorities(t, sent, before, budget)
			switch {
			case model.Size(s.history) != size:
				t.Fatal("the history was modified")
			case s.cut.Turns < before.Turns || s.cut.Steps < before.Steps || s.cut.Results < before.Results:
				t.Fatalf("the cut went back from %+v to %+v", before, s.cut)
			case model.Size(before.Apply(s.history, s.task)) <= budget-100 && s.cut != before:
				t.Fatalf("the cut %+v fitted, and became %+v", before, s.cut)
			}
		}
	})
}

// A cut from a journal may not match the history any more. The request is well-formed all the same.
func TestCut_Apply_anyIndexes(t *testing.T) {
	t.Parallel()
	var s session
	for range 3 {
		s.ask(100)
		s.step(1000, 1000, 10)
		s.step(10, 10)
	}
	index := rapid.IntRange(-1, len(s.history)+1)
	rapid.Check(t, func(t *rapid.T) {
		cut := model.Cut{Turns: index.Draw(t, "turns"), Steps: index.Draw(t, "steps"), Results: index.Draw(t, "results")}
		checkForm(t, cut.Apply(s.history, s.task))
	})
}

// Most of a request repeats the previous one, even if the previous cut isn't known, as for a client
// or a partner that sends the whole history with each run.
func TestBuildContext_StablePrefix(t *testing.T) {
	t.Parallel()
	for name, grow := range map[string]func(*session){
		"dialogue":  func(s *session) { s.ask(1000) },
		"results":   func(s *session) { s.step(0, 2000) },
		"arguments": func(s *session) { s.step(2000, 0) },
	} {
		for _, remembers := range []bool{true, false} {
			var s session
			s.ask(20)
			var previous []model.Message
			const requests = 80
			share := 0.0
			for range requests {
				if grow(&s); !remembers {
					s.cut = model.Cut{}
				}
				sent, same := s.request(48_000), 0
				for same < min(len(sent), len(previous)) && reflect.DeepEqual(sent[same], previous[same]) {
					same++
				}
				share += float64(model.Size(sent[:same])) / float64(model.Size(sent)) / requests
				previous = sent
			}
			t.Logf("%s, with the previous cut %v: %.0f %%", name, remembers, 100*share)
			if share < 0.8 {
				t.Errorf("%s: on average, less than 80 %% of a request repeats the previous one", name)
			}
		}
	}
}
