package a2a

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// sending are the parameters of a message.
type sending struct {
	Tenant        string   `json:"tenant"`
	Message       *message `json:"message"`
	Configuration *struct {
		ReturnImmediately bool            `json:"returnImmediately"`
		HistoryLength     *int            `json:"historyLength"`
		Blocking          *bool           `json:"blocking"` // version 0.3
		Push              json.RawMessage `json:"taskPushNotificationConfig"`
		FormerPush        json.RawMessage `json:"pushNotificationConfig"` // version 0.3
	} `json:"configuration"`
}

// waits reports whether the client wants the result and not only the task.
func (s *sending) waits() bool {
	c := s.Configuration
	return c == nil || !c.ReturnImmediately && (c.Blocking == nil || *c.Blocking)
}

// send delivers a message, and returns its task when that rests.
func (q *request) send(ctx context.Context) (any, error) {
	t, waits, err := q.deliver(ctx)
	if err != nil {
		return nil, err
	}
	if waits && !t.Status.State.rests() {
		// If this node stops, or the client's key is revoked, the client gets the task as it is now.
		if err := q.watch(ctx, t, func(uint64, update) error { return nil }); err != nil && ctx.Err() != nil {
			return nil, err
		}
		if t, err = q.get(ctx, t.ID); err != nil {
			return nil, err
		}
	}
	return q.version.sent(t), nil
}

// sendStreaming delivers a message, and returns the events of its task.
func (q *request) sendStreaming(ctx context.Context) (follow, error) {
	t, _, err := q.deliver(ctx)
	if err != nil {
		return nil, err
	}
	return q.from(t), nil
}

// subscribe returns the events of a task from now on, or after the last that the client has.
func (q *request) subscribe(ctx context.Context) (follow, error) {
	t, err := q.find(ctx)
	if err != nil {
		return nil, err
	}
	if t.Status.State.final() && q.After == 0 {
		return nil, &protocolError{unsupportedOperation, "Can't subscribe to a task that has ended; get the task to read its result."}
	}
	return q.from(t), nil
}

// from returns the events of a task, beginning with the task itself.
func (q *request) from(t *task) follow {
	return func(ctx context.Context, emit emit) error {
		known := *t // later states are compared with it, and not with what the client's version makes of the task
		if err := emit(0, update{Task: t}); err != nil {
			return err
		}
		return q.watch(ctx, &known, emit)
	}
}

// deliver creates a run with a message, or gives one the input that it needs. It reports whether the client waits for the result.
func (q *request) deliver(ctx context.Context) (t *task, waits bool, err error) {
	s := new(sending)
	if err := q.decodeParams(s, &s.Tenant); err != nil {
		return nil, false, err
	}
	m := s.Message
	if m == nil {
		return nil, false, fault.Invalid("params.message", "params.message is required.")
	}
	if err := m.check(); err != nil {
		return nil, false, err
	}
	if c := s.Configuration; c != nil {
		if given(c.Push) || given(c.FormerPush) {
			return nil, false, errNoPush
		}
		if err := q.wantHistory("params.configuration.historyLength", c.HistoryLength); err != nil {
			return nil, false, err
		}
	}
	q.After = 0 // of another stream
	if m.TaskID == "" {
		t, err = q.create(ctx, m, s.waits() && q.method == "SendMessage")
		return t, s.waits(), err
	}

	taskID, err := q.resume(ctx, m)
	if err != nil {
		return nil, false, err
	}
	t, err = q.get(ctx, taskID)
	return t, s.waits(), err
}

func given(raw json.RawMessage) bool { return len(raw) > 0 && string(raw) != "null" }

// create creates a run with a message, and returns its task. The same message again leads to the same
// run. If waits is set, the node holds its response until the run rests, which is cheaper than following
// the events. The task may be unfinished all the same.
func (q *request) create(ctx context.Context, m *message, waits bool) (*task, error) {
	if m.ContextID != "" && !id.Valid(m.ContextID) {
		return nil, fault.Invalid("params.message.contextId", "contextId must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	sum := sha256.Sum256([]byte(q.PrincipalID + "\x00" + q.AgentID + "\x00" + m.MessageID))
	key := "a2a-" + hex.EncodeToString(sum[:16])
	in, err := q.input(ctx, m)
	if err != nil {
		return nil, err
	}

	var answer client.Answer
	options := client.Call{IdempotencyKey: key, Answer: &answer}
	if waits {
		options.Wait = time.Hour
		m.Parts = nil
		q.dropMessage()
	}

	turn := client.Conversation{ID: m.ContextID, IfBusy: "enqueue"}
	if turn.ID == "" { // each task has a context, so that another message can go on with it
		turn.ID = key
	}
	from := &client.RunContext{Channel: "a2a", Metadata: map[string]any{messageIDKey: m.MessageID}}
	keyed, create := q.api.With(options), client.RunCreate{Input: in, Context: from, Conversation: &turn}
	run, err := keyed.CreateRun(ctx, q.AgentID, create)
	if fault.Is(err, fault.Conflict) { // the stored run may have been created without the metadata
		from.Metadata = nil
		run, err = keyed.CreateRun(ctx, q.AgentID, create)
	}
	if err != nil {
		return nil, err
	}

	if answer.Header.Get("Preference-Applied") == "" { // only a wait shows that the credential may read runs
		return q.get(ctx, run.ID)
	}
	return q.taskWithHistory(ctx, run)
}

// input returns a message as the input of a run. Its files are uploaded.
func (q *request) input(ctx context.Context, m *message) (client.Text, error) {
	var files []runwatch.File
	for i, p := range m.Parts {
		if name := cmp.Or(p.Filename, "file-"+strconv.Itoa(i+1)); len(p.Raw) > 0 {
			files = append(files, runwatch.File{Name: name, MediaType: p.MediaType, Data: p.Raw})
		}
	}
	return runwatch.Input(ctx, q.api, m.text(), files)
}

// text returns the texts and the data of a message, each from a new line.
func (m *message) text() string {
	var lines []string
	for _, p := range m.Parts {
		switch {
		case p.Text != nil:
			lines = append(lines, *p.Text)
		case len(p.Data) > 0:
			lines = append(lines, string(p.Data))
		}
	}
	return strings.Join(lines, "\n")
}

// resume gives a run the input that it needs.
func (q *request) resume(ctx context.Context, m *message) (taskID string, err error) {
	run, err := q.run(ctx, m.TaskID)
	if err != nil {
		return "", err
	}
	if m.ContextID != "" && m.ContextID != cmp.Or(run.ConversationID, m.TaskID) {
		return "", fault.Invalid("params.message.contextId", "The message's contextId must match the task's contextId.")
	}
	open, err := runwatch.OpenCalls(ctx, q.api, run)
	if err != nil {
		return "", err
	}

	// This follows the list of calls: if that has the next question, the answer to the former is stored.
	key := m.answerKey()
	if answered, err := q.Answered(ctx, key); answered || err != nil {
		return run.ID, err
	}
	keyed := q.api.With(client.Call{IdempotencyKey: key})

	callID, outcome := m.named()
	if callID == "" {
		switch {
		case run.Final():
			return "", &protocolError{unsupportedOperation, "The task has ended. To continue the conversation, omit taskId " +
				"and keep contextId."}
		case len(open) == 0:
			return "", &protocolError{unsupportedOperation, "The task is not waiting for input. Omit taskId to start a new task."}
		}
		if callID, outcome, err = m.meant(open); err != nil {
			return "", err
		}
	}
	call := client.OpenCall{ID: callID, RunID: run.ID}
	if i := slices.IndexFunc(open, func(c client.OpenCall) bool { return c.ID == callID }); i >= 0 {
		call = open[i]
	}
	if err := m.checkApproval(&call, &outcome); err != nil {
		return "", err
	}
	_, err = keyed.ResolveCall(ctx, call.RunID, callID, outcome)
	if text := m.text(); fault.Is(err, fault.InvalidRequest) && len(outcome.Output) > 0 && json.Valid([]byte(text)) {
		// The question's schema may want a number, and many clients only have words.
		_, err = keyed.ResolveCall(ctx, call.RunID, callID, client.Resolve{Output: json.RawMessage(text)})
	}
	return run.ID, err
}

// named returns the outcome for a call that a message names, in a part with the members of a call's resolve beside tool_call_id.
func (m *message) named() (callID string, outcome client.Resolve) {
	for _, p := range m.Parts {
		var named struct {
			CallID string `json:"tool_call_id"`
			client.Resolve
		}
		if len(p.Data) > 0 && json.Unmarshal(p.Data, &named) == nil && named.CallID != "" {
			return named.CallID, named.Resolve
		}
	}
	return "", client.Resolve{}
}

// meant returns the outcome for one of the open calls that a message has in words: a decision with the code of its call, or the answer to the only
// question.
func (m *message) meant(open []client.OpenCall) (callID string, outcome client.Resolve, err error) {
	decision, of, _ := strings.Cut(strings.TrimSpace(m.text()), " ")
	var questions []string
	for _, c := range open {
		if c.Needs == "answer" {
			questions = append(questions, c.ID)
		} else if word := strings.ToLower(decision); (word == "approve" || word == "deny") && strings.EqualFold(strings.TrimSpace(of), approval.Code(c.ID)) {
			return c.ID, client.Resolve{Decision: word}, nil
		}
	}
	if len(questions) != 1 {
		return "", outcome, fault.Invalid("params.message.parts",
			"Cannot tell which approval request or question the message answers. Follow the instructions in the task's status "+
				"message, or include tool_call_id in a data part.")
	}
	if len(m.Parts) == 1 && len(m.Parts[0].Data) > 0 {
		return questions[0], client.Resolve{Output: m.Parts[0].Data}, nil
	}
	text, err := json.Marshal(m.text())
	return questions[0], client.Resolve{Output: text}, err
}

// checkApproval refuses a message that approves a call and has arguments anywhere but in the input of
// the approval. A client may send back the data with which it was asked, so an unchanged input is
// removed from outcome.
func (m *message) checkApproval(c *client.OpenCall, outcome *client.Resolve) error {
	if outcome.Decision != "approve" {
		return nil
	}
	if approval.SameInput(outcome.Input, c.Input) {
		outcome.Input = nil
	}
	const path = "params.message.parts.data"
	known := []string{"tool_call_id", "needs", "tool_id", "decision", "reason", "input", "output", "error"}
	var unknown []approval.Member
	for _, p := range m.Parts {
		var members map[string]json.RawMessage
		if len(p.Data) == 0 {
			continue
		}
		if json.Unmarshal(p.Data, &members) != nil || members["tool_call_id"] == nil {
			unknown = append(unknown, approval.Member{Path: path, Value: p.Data})
			continue
		}
		var callID string
		_ = json.Unmarshal(members["tool_call_id"], &callID)
		if input := members["input"]; callID == c.ID && input != nil && !approval.SameInput(input, c.Input) &&
			!approval.SameInput(input, outcome.Input) { // a second part for the same call
			unknown = append(unknown, approval.Member{Path: path + ".input", Value: input})
		}
		for _, name := range slices.Sorted(maps.Keys(members)) {
			if !slices.Contains(known, name) {
				unknown = append(unknown, approval.Member{Path: path + "." + name, Value: members[name]})
			}
		}
	}
	return approval.CheckArguments(unknown, c.Input)
}
