package tool

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
)

// A2A is the kind of tools that are outside agents of the Agent2Agent protocol. Invoke only sends a
// message. If that leaves a task open, the cluster follows it with Poll and Cancel.
type A2A struct {
	// Client makes the requests; the requirements are those of NewWebhook.
	Client Doer
	// OAuth returns the client for a tool whose config has oauth. It is required for such tools.
	OAuth func(*agent.Tool) (Doer, error)
	// Screen, if set, returns why the tenant's policy doesn't let an agent's run send text, or nil.
	Screen func(ctx context.Context, tenantID, agentID, text string) error
	// Files, if set, lets messages and results have files. ScreenFile, if set, is like Screen for those.
	Files      A2AFiles
	ScreenFile func(ctx context.Context, tenantID, agentID, fileID string) error
}

var _ Kind = (*A2A)(nil)

// errNotSaved is in the chain of an error of the store that has kept a result's file from being saved.
var errNotSaved = errors.New("tool: failed to save a result file")

// Pending is the error of a call whose outcome is that of an outside agent's open task.
type Pending struct {
	// State is what Poll and Cancel need.
	State json.RawMessage
}

// Error implements error.
func (*Pending) Error() string { return "tool: the agent's task has not ended" }

// Exchange is what a call of an outside agent takes and returns beside input and output.
type Exchange struct {
	// Context stands for the agent's context in the run's conversation. The call may replace it.
	Context json.RawMessage
	// Delivered is set unless the agent has certainly not accepted the message.
	Delivered bool
	// Files go with the message. Earlier are the conversation's messages, which an agent gets that has no
	// context for them.
	Files   []model.File
	Earlier []model.Message
}

// a2aState is the content of Pending.State and, with only its first three members, of Exchange.Context.
type a2aState struct {
	// Target identifies the interface that has issued the ids. They are sent to no other.
	Target    string `json:"target"`
	ContextID string `json:"context_id,omitempty"`
	// Resource is the resourceId of all messages in the context, or "" if they have none.
	Resource string `json:"resource,omitempty"`
	TaskID   string `json:"task_id,omitempty"`
	// Answers counts the answers that were sent, and SentMS is when the last message was.
	Answers int   `json:"answers,omitempty"`
	SentMS  int64 `json:"sent_ms,omitempty"`
	// Asked identifies the last question.
	Asked       string `json:"asked,omitempty"`
	NoQuestions bool   `json:"no_questions,omitempty"`
	// Polled identifies the last question as a poll shows it, which differs from Asked if it was kept.
	Polled string `json:"polled,omitempty"`
	// Artifact is the ArtifactID of the last question that was in an artifact.
	Artifact string `json:"artifact,omitempty"`
	// Lingering says that the response to the last answer still required input, and had no new question.
	Lingering bool `json:"lingering,omitempty"`
	// Wording is a digest of the last question, if that came with the state.
	Wording string `json:"wording,omitempty"`
	// Recorded is the timestamp of the last question's status, or 0 if the agent's timestamps prove nothing.
	Recorded int64 `json:"recorded,omitempty,string"`
	// Failures counts the polls that the agent has answered with an error since it last showed the task.
	Failures int `json:"failures,omitempty"`
	// Blocking is that of the card at the time of the first message.
	Blocking bool `json:"blocking,omitempty"`
	// Kept is the last question that a response to a message had, which a poll may lack, or nil.
	Kept *keptQuestion `json:"kept,omitempty"`
	// Prompts are those of the last question, with the answers that have not been sent yet.
	Prompts a2a.Prompts `json:"prompts,omitempty"`
	// RunID, Owner and ForPartner say for whom the files of the result are stored. WithFiles says that the message had some.
	RunID      string `json:"run_id,omitempty"`
	Owner      string `json:"owner,omitempty"`
	ForPartner bool   `json:"for_partner,omitempty"`
	WithFiles  bool   `json:"with_files,omitempty"`
	// SharedErrors says that the partner can read the call's error in full.
	SharedErrors bool `json:"shared_errors,omitempty"`
}

// keptQuestion is a question in words, with its a2a.Task.StatusID.
type keptQuestion struct {
	ID   string `json:"id"`
	Text string `json:"text"`
}

func (s a2aState) encode() json.RawMessage {
	raw, _ := json.Marshal(s) // its only raw members are answers, which are valid JSON
	return raw
}

func interfaceOf(card *agent.Card) string {
	sum := sha256.Sum256([]byte(card.URL + "\n" + card.Tenant))
	return hex.EncodeToString(sum[:16])
}

// Card returns the present card of an outside agent, and nil for any other tool.
func (s *Set) Card(ctx context.Context, t *agent.Tool) (*agent.Card, error) {
	kind, ok := s.kinds[t.Kind].(*A2A)
	if !ok {
		return nil, nil
	}
	o, err := kind.options(t)
	if err != nil {
		return nil, err
	}
	card, err := fetchCard(ctx, o, fault.Unavailable)
	if err != nil {
		return nil, maskError(o.Credentials, err)
	}
	return &card.Card, nil
}

// fetchCard returns an agent's card. If that is late, the error has the code ifLate, and is not
// mistaken for the timeout of the call.
func fetchCard(ctx context.Context, o a2a.Options, ifLate fault.Code) (*a2a.Card, error) {
	bounded, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	card, err := a2a.FetchCard(bounded, o)
	if err == nil || bounded.Err() == nil || ctx.Err() != nil {
		return card, err
	}

	const text = "The remote A2A agent did not send its Agent Card within %d ms. Its server must respond while the agent works."
	late := fault.New(ifLate, text, listTimeout.Milliseconds())
	late.Details = fault.Of(err).Details
	return nil, late.With("timeout_ms", listTimeout.Milliseconds())
}

// Repeatable implements Kind: the tenant declares that the agent recognises a repeated message.
func (*A2A) Repeatable(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent }

// answersAgent reports whether the call sends an answer to an outside agent. Even one that recognises a
// repeated first message may take a repeated answer for that to its next question.
func (in *Invocation) answersAgent() bool { return in.Answer != nil && in.Tool.Card != nil }

// Invoke implements Kind. It sends the input or, if the task has asked something, the answer.
func (k *A2A) Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	exchange := cmp.Or(in.Exchange, new(Exchange))
	prepare := k.begin
	if in.Answer != nil {
		prepare = k.answer
	}
	c, m, err := prepare(ctx, in)
	if err != nil && in.Answer == nil {
		return nil, unsent(err)
	} else if err != nil {
		return nil, err
	}
	send := func() (*a2a.Task, error) {
		if m.ContextID == "" && in.Answer == nil {
			c.state.Resource = newResource(in)
		}
		m.Metadata = metadataOf(in, c.state.Resource)

		if m.ContextID == "" && m.Data == nil && in.Answer == nil {
			m.Transcript = transcript(exchange.Earlier)
			if m.Transcript != "" && A2AConfigOf(in.Tool).RepeatMessage {
				m.Transcript += "\n\nThe new message is:\n\n" + m.Text
			}
		}
		if err := k.screen(ctx, in, &m); err != nil {
			return nil, unsent(err)
		}
		return c.send(ctx, m, in.Tool.Idempotent && !in.answersAgent(), exchange)
	}
	task, err := send()
	if in.Answer != nil && !exchange.Delivered && missedTask(err) {
		return nil, k.askAgain(in)
	}

	unread := errors.Is(err, errUnsent) || errors.Is(err, toolauth.ErrUnauthorized)
	invalid := fault.Is(err, fault.InvalidRequest) || fault.Is(err, fault.NotFound)
	refused := invalid && !exchange.Delivered && !unread
	if refused && in.Answer == nil && m.ContextID != "" { // the agent may have forgotten the context
		m.ContextID, c.state.ContextID = "", ""
		task, err = send()
	}
	rejected := err != nil && fault.Of(err).Details[a2a.ForCaller] != nil // the agent has read the message
	if err != nil && !exchange.Delivered && in.Answer == nil && !rejected {
		return nil, unsent(err)
	} else if err != nil {
		return nil, err
	}
	if task.ContextID != "" {
		c.state.ContextID = task.ContextID
		exchange.Context = a2aState{Target: c.state.Target, ContextID: task.ContextID, Resource: c.state.Resource}.encode()
	}
	if task.State.Final() {
		output, err := c.outcome(ctx, task)
		for errors.Is(err, errNotSaved) && retry.Transient(err) && retry.Wait(ctx, nil, time.Second) {
			output, err = c.outcome(ctx, task)
		}
		return output, err
	}

	if task.State == a2a.InputRequired {
		_ = c.linkFiles(ctx, &task.Status) // the poll tries again
	}
	c.keepQuestion(task)
	c.state.TaskID, c.state.SentMS, c.state.NoQuestions = task.ID, time.Now().UnixMilli(), in.NoQuestions
	return nil, &Pending{State: c.state.encode()}
}

// screen returns why the tenant's policy doesn't let a message leave, or nil.
func (k *A2A) screen(ctx context.Context, in *Invocation, m *a2a.Message) (err error) {
	for _, text := range []string{m.Text, m.Transcript} {
		if err == nil && text != "" && k.Screen != nil {
			err = k.Screen(ctx, in.Auth.TenantID, in.AgentID, text)
		}
	}
	for _, f := range m.Files {
		if err == nil && k.ScreenFile != nil {
			err = k.ScreenFile(ctx, in.Auth.TenantID, in.AgentID, f.ID)
		}
	}
	return err
}

// a2aCall is one call of an outside agent.
type a2aCall struct {
	*a2a.Client
	state a2aState
	quote func([]byte) string
	// files stores the files of the result for the tenant; it may be nil.
	files    A2AFiles
	tenantID string
}

// connect gives the call a client, which reads only as much of a task as the run's readers may see.
func (c *a2aCall) connect(o a2a.Options, card *a2a.Card) {
	o.HideWork = c.state.ForPartner
	o.HideCrashes = c.state.SharedErrors

	c.Client = a2a.New(o, card)
	c.quote = o.Quote
}

// begin checks that the agent still has the pinned interface, and returns the call's first message.
func (k *A2A) begin(ctx context.Context, in *Invocation) (c *a2aCall, m a2a.Message, err error) {
	o, err := k.options(in.Tool)
	if err != nil || in.Tool.Card == nil {
		return nil, m, cmp.Or[error](err, fault.New(fault.Internal,
			"cannot call %s: the remote agent's metadata (A2A Agent Card) is missing", in.Tool.ID))
	}

	o.HideCrashes = a2a.SharesErrors(ctx) // the request for the card may fail too
	o.Pinned = in.Tool.Card
	card, err := fetchCard(ctx, o, fault.Timeout)
	if err != nil {
		return nil, m, err
	}
	if changes := card.Changes(o.Pinned); len(changes) > 0 {
		return nil, m, fault.New(fault.Conflict,
			"Cannot call the remote A2A agent: its Agent Card has changed (%s). To accept the changes, run 'agentos tools refresh %s'.",
			fault.Enumerate(changes), in.Tool.ID).With("reason", "card_changed")
	}
	c = &a2aCall{files: k.Files, tenantID: in.Tool.TenantID}
	c.state = a2aState{Target: interfaceOf(in.Tool.Card), RunID: in.RunID, Owner: in.Auth.Owner(), ForPartner: in.User.Origin != ""}
	c.state.SharedErrors = a2a.SharesErrors(ctx)
	c.state.Blocking = card.Blocking
	c.connect(o, card)

	var former a2aState
	continues := in.Exchange != nil && !A2AConfigOf(in.Tool).Stateless
	if continues && json.Unmarshal(in.Exchange.Context, &former) == nil && former.Target == c.state.Target {
		c.state.ContextID = former.ContextID
		c.state.Resource = former.Resource
	}
	m = a2a.Message{ID: in.EffectID, ContextID: c.state.ContextID, Text: AgentInput(in.Input)}
	if m.Text == string(in.Input) {
		m.Data = in.Input
	}
	err = k.attach(ctx, &m, in)
	c.state.WithFiles = len(m.Files) > 0
	return c, m, err
}

// answer returns the message with the answer to the task's question. The error is a Pending if
// something has to be asked first, which the next poll does, or if the question is no longer open.
func (k *A2A) answer(ctx context.Context, in *Invocation) (c *a2aCall, m a2a.Message, err error) {
	if c, err = k.resume(in.Tool, in.Question); err != nil {
		return nil, m, err
	}

	prompts := c.state.Prompts
	if prompts.IsOwnReply(in.Answer) {
		prompts = nil
	}
	if c.hasMovedOn(ctx) || !prompts.Answer(in.Answer) {
		c.state.Asked = "" // or the poll would wait for the agent to take an answer
		return nil, m, &Pending{State: c.state.encode()}
	}

	c.state.Answers++
	c.state.Prompts = nil
	m = a2a.Message{ID: fmt.Sprintf("%s-%d", in.EffectID, c.state.Answers), TaskID: c.state.TaskID, ContextID: c.state.ContextID}
	if len(prompts) > 0 {
		m.Answered = prompts
		m.Text = prompts.AnswerText() // which screen checks
		return c, m, nil
	}

	if m.Text = string(in.Answer); in.Answer[0] == '{' || in.Answer[0] == '[' {
		m.Data = in.Answer
	} else if in.Answer[0] == '"' {
		err = json.Unmarshal(in.Answer, &m.Text)
	}
	return c, m, err
}

// missedTask reports whether an undelivered answer has failed on its way, and not for its content.
func missedTask(err error) bool {
	f := fault.Of(err)
	switch f.Details["status"] {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		return true
	}
	return f.Code.Retryable() || f.Code == fault.NotFound
}

// askAgain returns the Pending that repeats a question, because its answer has not reached the task.
func (k *A2A) askAgain(in *Invocation) error {
	c, err := k.resume(in.Tool, in.Question)
	if err != nil {
		return err
	}

	c.state.Asked = "" // or the poll would wait for the agent to take an answer
	return &Pending{State: c.state.encode()}
}

// resume returns the call that a Pending has described. t is nil if the tool has been deleted.
func (k *A2A) resume(t *agent.Tool, state json.RawMessage) (*a2aCall, error) {
	c := new(a2aCall)
	if t == nil || t.Card == nil || json.Unmarshal(state, &c.state) != nil || c.state.Target != interfaceOf(t.Card) {
		return nil, fault.New(fault.Conflict, "Cannot resume the tool call: the tool was deleted or its URL changed. %s",
			CheckFirst).Unknown()
	}
	o, err := k.options(t)
	c.connect(o, &a2a.Card{Card: *t.Card, Blocking: c.state.Blocking})
	c.files, c.tenantID = k.Files, t.TenantID
	return c, err
}

// send sends a message, and up to twice more if that can't make the agent act twice.
func (c *a2aCall) send(ctx context.Context, m a2a.Message, idempotent bool, exchange *Exchange) (*a2a.Task, error) {
	for pause := 250 * time.Millisecond; ; pause *= 4 {
		task, err := c.Send(ctx, m)
		transient := err != nil && fault.CodeOf(err).Retryable()
		unread := errors.Is(err, a2a.ErrUnsent) || errors.Is(err, toolauth.ErrUnauthorized)
		unknown := transient && !unread && !fault.Is(err, fault.RateLimited)
		exchange.Delivered = exchange.Delivered || err == nil || unknown
		if !transient || unknown && !idempotent || pause > time.Second || fault.Of(err).RetryAfter > pause ||
			!retry.Wait(ctx, nil, pause) {
			return task, err
		}
	}
}

// outcome returns the output or the error of a task that has ended or can't go on.
func (c *a2aCall) outcome(ctx context.Context, task *a2a.Task) (json.RawMessage, error) {
	if task.State == a2a.Completed && task.Withheld {
		return nil, fault.New(fault.Unavailable,
			"The remote A2A agent completed its task without an answer; a buyer gets none of its reasoning or tool results. %s",
			CheckFirst).Unknown()
	}

	if task.State == a2a.Completed {
		if err := c.saveFiles(ctx, &task.Result); err != nil {
			return nil, err
		}
		return encodeResult(task.Result)
	}
	if err := c.linkFiles(ctx, &task.Status); err != nil {
		return nil, err
	}
	err := fault.New(fault.InvalidRequest, "The remote A2A agent did not complete the task (state: %s).",
		task.State).With("state", string(task.State))
	said := c.quote([]byte(task.Status.Words()))
	if said != "" {
		err.Message += " The agent says: " + said
	}
	switch {
	case task.Crashed:
		err.Code, err.Message = fault.Unavailable, err.Message+" "+CheckFirst
		return nil, err.Unknown()
	case task.State == a2a.Failed, task.State == a2a.Rejected:
		return nil, err.With(a2a.ForCaller, cmp.Or(said, "The request was rejected.")).With(payload.DetailCause, payload.CauseInput)
	}
	return nil, err
}
