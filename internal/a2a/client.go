package a2a

import (
	"cmp"
	"context"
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
	// Text is the content, unless Data is set, which encodes as JSON.
	Text string
	Data any
}

// Send sends a message, and returns without waiting for the task's end. A message in response is
// returned as a completed task.
func (c *Client) Send(ctx context.Context, m Message) (*Task, error) {
	part := sdk.NewTextPart(m.Text)
	if m.Data != nil {
		part = sdk.NewDataPart(m.Data)
	}
	request := &sdk.SendMessageRequest{
		Tenant: c.card.Tenant, Config: &sdk.SendMessageConfig{ReturnImmediately: true, HistoryLength: new(1)},
		Message: &sdk.Message{
			ID: m.ID, TaskID: sdk.TaskID(m.TaskID), ContextID: m.ContextID, Role: sdk.MessageRoleUser, Parts: sdk.ContentParts{part},
		},
	}
	return c.call(func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.SendMessage(ctx, params, request)
	})
}

// Get returns a task. The error is fault.NotFound if the agent doesn't know it.
func (c *Client) Get(ctx context.Context, taskID string) (*Task, error) {
	return c.call(func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.GetTask(ctx, params, &sdk.GetTaskRequest{Tenant: c.card.Tenant, ID: sdk.TaskID(taskID), HistoryLength: new(1)})
	})
}

// Cancel asks the agent to cancel a task, and returns the task as it is then.
func (c *Client) Cancel(ctx context.Context, taskID string) (*Task, error) {
	return c.call(func(t transport, params a2aclient.ServiceParams) (sdk.SendMessageResult, error) {
		return t.CancelTask(ctx, params, &sdk.CancelTaskRequest{Tenant: c.card.Tenant, ID: sdk.TaskID(taskID)})
	})
}

// call makes a request in the card's version. Many cards name the wrong one, so a JSON-RPC request
// that is refused for its version, and therefore had no effect, is made again in the other.
func (c *Client) call(do func(transport, a2aclient.ServiceParams) (sdk.SendMessageResult, error)) (_ *Task, err error) {
	defer func() { // the SDK dereferences a null among an error's details
		if p := recover(); p != nil {
			err = c.translate("the agent", fmt.Errorf("%v", p))
		}
	}()
	target, err := url.Parse(c.card.URL)
	if err != nil || !c.o.allows(target) {
		return nil, refuseCard("card_other_host", "The pinned agent card names a host that isn't allowed.")
	}
	client := &http.Client{Transport: roundTripper{&c.o}}
	in := func(version string) (sdk.SendMessageResult, error) {
		params := a2aclient.ServiceParams{versionHeader: {version}}
		switch {
		case c.card.Binding == rest:
			return do(a2aclient.NewRESTTransport(target, client), params)
		case version == version0:
			return do(legacyTransport{c.card.URL, client}, params)
		}
		return do(a2aclient.NewJSONRPCTransport(c.card.URL, client), params)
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
	task := taskOf(result)
	if len(task.ID) > maxID || len(task.ContextID) > maxID || task.ID == "" && !task.State.Final() ||
		c.card.Binding == rest && !pathSegment(task.ID) {
		return nil, c.translate(target.Host, errors.New("the id of its task or context is unusable"))
	}
	return task, nil
}

// translate gives an error of the SDK a fault code. Unavailable leaves open whether the request had an effect.
func (c *Client) translate(host string, err error) error {
	if _, coded := errors.AsType[*fault.Error](err); coded {
		return err
	}
	said := cmp.Or(c.o.Quote([]byte(err.Error())), "no reason")
	_, ofProtocol := errors.AsType[*sdk.Error](err)
	switch {
	case !ofProtocol:
		return fault.New(fault.Unavailable, "The response of %.200s violates the A2A protocol: %s", host, said).
			With("service", host).Because(ErrBadResponse)
	case errors.Is(err, sdk.ErrTaskNotFound):
		return fault.New(fault.NotFound, "%.200s doesn't know the task.", host).With("state", "unknown")
	case errors.Is(err, sdk.ErrInternalError), errors.Is(err, sdk.ErrServerError), errors.Is(err, sdk.ErrInvalidAgentResponse):
		return fault.New(fault.Unavailable, "%.200s failed: %s", host, said).With("service", host)
	}
	return fault.New(fault.InvalidRequest, "%.200s refused the request: %s", host, said)
}
