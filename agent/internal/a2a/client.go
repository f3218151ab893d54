package a2a

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
	"github.com/a2aproject/a2a-go/v2/a2aclient"

	"github.com/nexixai/agentos/internal/fault"
)

// transport is the part of the SDK's interface that is used.
type transport interface {
	SendMessage(context.Context, a2aclient.ServiceParams, *sdk.SendMessageRequest) (sdk.SendMessageResult, error)
	GetTask(context.Context, a2aclient.ServiceParams, *sdk.GetTaskRequest) (*sdk.Task, error)
	CancelTask(context.Context, a2aclient.ServiceParams, *sdk.CancelTaskRequest) (*sdk.Task, error)
}

// Client calls the interface of a card. It keeps no state.
type Client struct {
	o    Options
	card *Card
}

// New returns a client for a card that FetchCard has returned for o.
func New(o Options, card *Card) *Client { return &Client{o: o, card: card} }

// Message is a message to an agent.
type Message struct {
	// ID is the same if the message is sent again. TaskID and ContextID are empty for new ones.
	ID, TaskID, ContextID string
	// Text is the content, unless Data is set, which encodes as JSON, or there are Answered prompts.
	Text     string
	Data     any
	Answered Prompts
	// Transcript, unless "", follows the content as a text of its own. Files come last.
	Transcript string
	Files      []File
	Metadata   map[string]json.RawMessage
}

// content returns the parts with which the message begins.
func (m *Message) content() sdk.ContentParts {
	switch parts := m.Answered.replies(); {
	case len(parts) > 0:
		return parts
	case m.Data != nil:
		return sdk.ContentParts{sdk.NewDataPart(m.Data)}
	}
	return sdk.ContentParts{sdk.NewTextPart(m.Text)}
}

// ForCaller is the detail of an error with a text that may reach whoever has asked the agent, even if
// the rest of the error is withheld from them.
const ForCaller = "agent_message"

// historyLength returns how many of a task's messages to ask for. The last may be the result, but
// until there is one, it is the message that was sent, with all of its files.
func historyLength(withFiles bool) *int {
	if withFiles {
		return new(0)
	}
	return new(1)
}

// Send sends a message. Unless the card is Blocking, it returns without waiting for the task's end. A
// message in response is returned as a completed task.
func (c *Client) Send(ctx context.Context, m Message) (*Task, error) {
	parts := m.content()
	if m.Transcript != "" { // many agents read only the first part
		parts = append(parts, sdk.NewTextPart(m.Transcript))
	}
	for _, f := range m.Files {
		parts = append(parts, &sdk.Part{Content: sdk.Raw(f.Content), Filename: f.Name, MediaType: f.MediaType})
	}
	request := &sdk.SendMessageRequest{
		Tenant: c.card.Tenant,
		Config: &sdk.SendMessageConfig{ReturnImmediately: !c.card.Blocking, HistoryLength: historyLength(len(m.Files) > 0)},
		Message: &sdk.Message{
			ID: m.ID, TaskID: sdk.TaskID(m.TaskID), ContextID: m.ContextID, Role: sdk.MessageRoleUser, Parts: parts,
		},
	}
	for name, value := range m.Metadata {
		request.Message.SetMeta(name, value)
	}
	task, err := c.call(ctx, func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.SendMessage(ctx, params, request)
	})
	if err == nil && len(m.Files) > 0 && task.lacksMessage() && task.ArtifactQuestion == "" {
		if whole, err := c.Get(ctx, task.ID); err == nil {
			return whole, nil
		}
	}
	return task, err
}

// lacksMessage reports whether the task's result or question can only be in its history.
func (t *Task) lacksMessage() bool {
	lacksResult := t.State == Completed && t.Result.empty()
	needsMessage := t.State == InputRequired || lacksResult
	return t.ID != "" && !t.Explained && needsMessage
}

// Get returns a task. The error is fault.NotFound if the agent doesn't know it.
func (c *Client) Get(ctx context.Context, taskID string) (*Task, error) {
	return c.get(ctx, taskID, false)
}

// GetWithoutFiles is Get for a task whose message had files, which it doesn't fetch back each time.
func (c *Client) GetWithoutFiles(ctx context.Context, taskID string) (*Task, error) {
	if task, err := c.get(ctx, taskID, true); err != nil || !task.lacksMessage() {
		return task, err
	}
	return c.Get(ctx, taskID)
}

func (c *Client) get(ctx context.Context, taskID string, withFiles bool) (*Task, error) {
	request := &sdk.GetTaskRequest{Tenant: c.card.Tenant, ID: sdk.TaskID(taskID), HistoryLength: historyLength(withFiles)}
	return c.call(ctx, func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.GetTask(ctx, params, request)
	})
}

// Cancel asks the agent to cancel a task, and returns the task as it is then.
func (c *Client) Cancel(ctx context.Context, taskID string) (*Task, error) {
	return c.call(ctx, func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.CancelTask(ctx, params, &sdk.CancelTaskRequest{Tenant: c.card.Tenant, ID: sdk.TaskID(taskID)})
	})
}

// call makes a request in the card's version. Many cards name the wrong one, so a JSON-RPC request
// that is refused for its version, and therefore had no effect, is made again in the other.
func (c *Client) call(
	ctx context.Context, do func(transport, a2aclient.ServiceParams) (sdk.SendMessageResult, error),
) (_ *Task, err error) {
	defer func() { // the SDK dereferences a null among an error's details
		if p := recover(); p != nil {
			err = c.translate("the agent", fmt.Errorf("%v", p))
		}
	}()
	target, err := url.Parse(c.card.URL)
	if err != nil || !c.o.allows(target) {
		return nil, refuseCard("card_other_host",
			"Cannot call the remote A2A agent: its URL is not allowed for this tool; check config.allowed_hosts.")
	}
	responses := &roundTripper{o: &c.o}
	client := &http.Client{Transport: responses}
	in := func(version string) (sdk.SendMessageResult, error) {
		params := a2aclient.ServiceParams{versionHeader: {version}}
		t := a2aclient.NewJSONRPCTransport(c.card.URL, client)
		switch {
		case c.card.Binding == rest:
			t = a2aclient.NewRESTTransport(target, client)
		case version == version0:
			return do(legacyTransport{c.card.URL, client}, params)
		}

		result, err := do(t, params)
		if err == nil {
			restoreNumbers(result, responses.last)
		}
		return result, err
	}
	wrongVersion := func(err error) bool {
		return errors.Is(err, sdk.ErrMethodNotFound) || errors.Is(err, sdk.ErrVersionNotSupported)
	}
	result, err := in(c.card.ProtocolVersion)
	if c.card.Binding == jsonRPC && wrongVersion(err) {
		other := version0
		if c.card.ProtocolVersion == version0 {
			other = version1
		}
		if second, failed := in(other); !wrongVersion(failed) {
			result, err = second, failed
		}
	}
	if err != nil {
		return nil, c.translate(target.Host, err)
	}
	task := c.o.taskOf(c.card, result)
	if len(task.ID) > maxID || len(task.ContextID) > maxID || task.ID == "" && !task.State.Final() ||
		c.card.Binding == rest && !pathSegment(task.ID) {
		return nil, c.translate(target.Host, errors.New("the remote A2A agent returned an invalid task id or context id"))
	}

	if unknown := unknownMetadataIn(ctx); unknown != nil {
		unknown.add(&c.o, partsRead(task.State, result))
	}
	return task, nil
}

// translate gives an error of the SDK a fault code. Unavailable leaves open whether the request had an effect.
func (c *Client) translate(host string, err error) error {
	if _, coded := errors.AsType[*fault.Error](err); coded {
		return err
	}
	said := cmp.Or(c.o.Quote([]byte(err.Error())), "no reason given")
	_, ofProtocol := errors.AsType[*sdk.Error](err)
	switch {
	case !ofProtocol:
		return fault.New(fault.Unavailable, "The response from %.200s violates the A2A protocol: %s", host, said).
			With("service", host).Because(ErrBadResponse)
	case errors.Is(err, sdk.ErrTaskNotFound):
		return fault.New(fault.NotFound, "The remote A2A agent at %.200s could not find the task.", host).With("state", "unknown")
	case errors.Is(err, sdk.ErrInternalError), errors.Is(err, sdk.ErrServerError), errors.Is(err, sdk.ErrInvalidAgentResponse):
		if c.o.HideCrashes {
			said = "its operator finds the reason in its log."
		}
		return fault.New(fault.Unavailable, "The remote A2A agent at %.200s failed: %s", host, said).With("service", host)
	}
	refusal := fault.New(fault.InvalidRequest, "The remote A2A agent at %.200s refused the request: %s", host, said)
	if errors.Is(err, sdk.ErrInvalidParams) || errors.Is(err, sdk.ErrUnsupportedContentType) {
		return refusal.With(ForCaller, said)
	}
	return refusal.With("state", "refused")
}
