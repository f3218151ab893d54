package loop

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/tenancy/quota"
)

// ActionKind says what the shell must do.
type ActionKind uint8

// The verbs of an Action.
const (
	// Stop ends the work on this run, because it is final or is to be released.
	Stop ActionKind = iota
	// Append appends Action.Entries atomically.
	Append
	// Reload reads the journal after State.Last and folds the new events.
	Reload
	// PrepareModel applies policy and routing to Action.Request without calling a model yet.
	PrepareModel
	// CallModel calls the model that was prepared.
	CallModel
	// CallTool starts the call of Action.Tool.
	CallTool
	// Await waits for the result of a tool call that was started or, if Action.Outside is set, for another's event in the journal. Until
	// may limit it. Interrupt interrupts the calls first.
	Await
	// Wait waits until Action.Until.
	Wait
	// Register and Park are only a State's intentions: a call, or the whole run, is left to others.
	Register
	Park
	// Queue waits until the limiter admits the model call that was prepared last.
	Queue
)

// Action is one action for the shell to execute.
type Action struct {
	Kind ActionKind
	// Entries are the entries to append, those that have already happened first. They are valid until the next Step.
	Entries []Entry
	Reserve *quota.Reservation
	Settle  []quota.Settlement
	Turns   []run.Turn
	// KeepTurns goes with the end of a run whose client is going to continue its last answer.
	KeepTurns bool
	ToolCall  bool
	// Open has calls to register that get their outcomes from outside. Park leaves the run to others until then.
	Open []service.OpenCall
	Park bool
	// Pause is how long the run waits for its model without a worker; 0 if it waits for calls.
	Pause time.Duration
	// ModelBack says that a model has answered that was away.
	ModelBack bool
	// Tasks goes with an Append, and Exchange with a CallTool.
	Tasks    service.TaskUpdates
	Exchange tool.Exchange
	// Request is the model request for PrepareModel.
	Request *model.ChatRequest
	History *model.History
	// Tool and Requested describe the call for CallTool, EffectID is what the tool recognises a repetition by, and Span is the call's.
	Tool           *agent.Tool
	Requested      *payload.ToolCallRequested
	EffectID, Span string
	// Question and Answer are set if the call goes on with the answer to a question of its tool.
	Question, Answer json.RawMessage
	// Restored lists the values in the call's arguments that the model knows only as placeholders.
	Restored []model.Restored
	// Until is when a Wait ends, or an Await if it isn't zero. For and Limit say what a Wait is for.
	Until              time.Time
	For                run.WaitsFor
	Limit              string
	Outside, Interrupt bool
	// Ending is set on an Await of a canceled run, which no interruption ends.
	Ending bool
	// Release is set on a Stop that leaves the run unfinished.
	Release bool
	// Move goes with Release if the run has to continue at another member, which makes the Unsent calls.
	Move   bool
	Unsent []run.UnsentCall
	// MayMove is set on a CallTool if the run may move in case the tool can't be reached.
	MayMove bool
}

// unfinished reports whether e leaves something to do that needs the run's lease.
func (e *Action) unfinished() bool { return e.Kind != Stop || e.Release }

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

// The kinds of an Outcome.
const (
	// Loaded: the journal has been folded and work begins.
	Loaded OutcomeKind = iota
	// Appended: Action.Entries are in the journal, whose last sequence is Outcome.Last.
	Appended
	// AppendRefused: the append was rejected with Outcome.Err and had no action.
	AppendRefused
	// AppendConflict: the append was rejected because the journal has newer events.
	AppendConflict
	// Reloaded: the journal's new events have been folded.
	Reloaded
	// ModelPrepared: Outcome.ModelRef and Outcome.Reservation are set, or Outcome.Err says why the preparation failed.
	ModelPrepared
	// ModelReturned: the model call returned Outcome.Result, Outcome.Err, or both.
	ModelReturned
	// ToolStarted: the tool call has begun; its result follows an Await.
	ToolStarted
	// ToolReturned: the tool call Outcome.CallID returned Outcome.Output or Outcome.Err.
	ToolReturned
	// Waited: the wait has ended or was interrupted.
	Waited
	// Overtaken: the journal has newer events, which interrupt nothing.
	Overtaken
	// WorkerFailed: the worker can't continue the run because of Outcome.Err.
	WorkerFailed
	// ModelLimited: the prepared call has to wait for the limiter.
	ModelLimited
)

// Outcome describes what has happened since the last Action.
type Outcome struct {
	Kind OutcomeKind
	Now  time.Time
	Last uint64
	Err  error

	ModelRef    string
	Reservation quota.Reservation
	Cut         model.Cut // what the prepared call is going to leave out
	Result      *model.ChatResult
	CallID      string // also of a WorkerFailed that a tool has caused
	Output      []byte
	Truncated   bool
	// Attachments belong to the result of a tool call.
	Attachments payload.Attachments
	Exchange    tool.Exchange
	Took        time.Duration
	// StreamedText says that the model call has sent text to the run's readers.
	StreamedText bool
	// Interrupted is set if the worker itself interrupted the action, because of a cancel, the deadline or a drain.
	Interrupted bool
	// Moves says that this member can't reach the model or the tool, and that another is to try.
	Moves bool
	// Advice and RetryAfter are those of the model call's admission. Shed says that the call has left
	// the limiter's queue without one.
	Advice     limiter.Advice
	RetryAfter time.Duration
	Shed       bool

	// Signals. Each stays in force once set, except that Signaled ends with the next Reloaded.
	Signaled bool // the worker's effects are interrupted, and the journal says why
	Expired  bool // the deadline has passed
	Leaving  bool // hand the run back at the next step boundary
}
