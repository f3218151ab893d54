package tool

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// ServerConfig is the config of a tool of kind mcp, which is a server with tools. It has either a URL or a queue.
type ServerConfig struct {
	// URL is where the node reaches the server.
	URL string `json:"url,omitempty"`
	// Headers are sent with each request. Their values are never shown, since any may be a credential.
	Headers map[string]string `json:"headers,omitempty"`
	// OAuth, if set, says how the node gets access tokens for the server.
	OAuth *toolauth.Config `json:"oauth,omitempty"`
	// Queue is the name under which workers fetch calls for a server that only they reach.
	Queue     string `json:"queue,omitempty"`
	TimeoutMS int64  `json:"timeout_ms,omitempty"`
	// Tools has what differs for single tools, by the server's names.
	Tools map[string]ServerTool `json:"tools,omitempty"`
}

// ServerTool says what applies to one tool of a server instead of what its definition says.
type ServerTool struct {
	Idempotent *bool  `json:"idempotent,omitempty"`
	Approval   string `json:"approval,omitempty"`
	// SeparateApprover says whether the requester of a call may not approve it.
	SeparateApprover *bool `json:"separate_approver,omitempty"`
	// AutoApprove is the rule for calls that need no person. It is a pointer so that the type stays comparable.
	AutoApprove *json.RawMessage `json:"auto_approve,omitempty"`
}

// ServerOptions configures a Server. Client is required.
type ServerOptions struct {
	// Client makes the requests; the requirements are those of NewWebhook.
	Client Doer
	// OAuth, if set, returns the client for a server whose config has oauth, or for one of its tools.
	OAuth func(*agent.Tool) (Doer, error)
	// Personal, if set, replaces OAuth for a server with personal logins. It returns the client that
	// acts for an owner, and a text that is different for each login.
	Personal func(ctx context.Context, t *agent.Tool, owner string) (client Doer, login string, err error)
	// CheckPersonal, if set, returns why a run must not use its principal's logins, or nil.
	CheckPersonal func(ctx context.Context, tenantID, runID string) error
	// Runs, if set, returns the store in which sessions outlast this process and images are kept. It
	// also tells when a session's run has ended.
	Runs func() ServerRuns
	// Reported returns the tools of the server behind a tenant's queue, as a worker has reported them.
	Reported func(ctx context.Context, tenantID, queue string) ([]mcp.Tool, error)
	// Version is that of this program, for the servers.
	Version string
}

// Server is the kind of tools that are servers of the Model Context Protocol, reached over HTTP. Close it at the end.
type Server struct {
	o        ServerOptions
	sessions *mcp.Pool
	sweeper  *sweeper
}

var _ Kind = (*Server)(nil)

// NewServer returns the kind mcp.
func NewServer(o ServerOptions) *Server {
	pool := mcp.NewPool(maxSessions)
	return &Server{o: o, sessions: pool, sweeper: &sweeper{pool: pool, runs: o.Runs}}
}

// Close ends the connections to all servers.
func (k *Server) Close() { k.sweeper.close() }

// options returns how the server that t is, or that offers t, is reached.
func (k *Server) options(t *agent.Tool, c *ServerConfig) (mcp.Options, error) {
	if err := checkRequest(c.URL, c.Headers); err != nil { // an old tool may have them unchecked
		return mcp.Options{}, err
	}
	client, err := k.client(t, c)
	return mcp.Options{
		URL: c.URL, Client: client, Headers: c.Headers, Version: k.o.Version,
		Questions: true, HeldQuestions: true,
	}, err
}

// Invoke implements Kind. in.Tool is one of the tools that a server offers. All calls of a run share a session, since some servers keep what a
// call did for the next one.
func (k *Server) Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	var config struct {
		ServerConfig
		Name string `json:"name"`
	}
	if err := strictjson.Decode(in.Tool.Config, &config); err != nil || config.Name == "" {
		return nil, fault.New(fault.Internal, "invalid config for %s", in.Tool.ID).Because(err)
	}
	if config.Queue != "" {
		return nil, fault.New(fault.UnsupportedCapability,
			"Cannot call the tool: MCP tools that use a worker queue (config.queue) are not supported in this forwarded run.")
	}
	o, err := k.options(in.Tool, &config.ServerConfig)
	if err != nil {
		return nil, unsent(err)
	}
	o.Questions = !in.NoQuestions

	target := targetOf(config.ServerConfig)
	if config.personal() {
		var login string
		if o.Client, login, err = k.clientOfRun(ctx, in); err != nil {
			return nil, unsent(err)
		}
		target += "/" + login // a server may tie a session to the account that has opened it
	}

	key, source := k.source(in, target, o)
	defer k.sweeper.schedule()
	if in.Caller != nil {
		ctx = mcp.WithMeta(ctx, caller.MetaKey, rawjson.MustMarshal(in.Caller))
	}
	ctx = mcp.WithInputSchema(ctx, in.Tool.InputSchema)
	result, lost, err := k.sessions.Call(ctx, key, source, func(session *mcp.Session) (mcp.Result, error) {
		if in.Answer != nil {
			return session.Continue(ctx, config.Name, in.Input, in.Question, in.Answer)
		}
		return session.Call(ctx, config.Name, in.Input)
	})
	if errors.Is(err, mcp.ErrUnsent) && in.Answer == nil { // a call that has asked something has begun
		err = unsent(err)
	}
	if in.Attachments != nil && k.o.Runs != nil {
		in.Attachments.SessionLost = in.Attachments.SessionLost || lost // in any attempt
		in.Attachments.Images = k.o.Runs().SaveToolImages(ctx, tenancy.Actor{Auth: in.Auth}, in.RunID, result.Images)
	}
	return result.Output, err
}

// Check implements Kind.
func (k *Server) Check(t *agent.Tool) error {
	var config ServerConfig
	if len(t.Config) == 0 {
		return fault.Invalid("tool.config", "A tool of kind mcp must have config.url or config.queue.")
	}
	if err := strictjson.Decode(t.Config, &config); err != nil {
		return strictjson.Within("tool.config", err)
	}
	return config.Check()
}

// Check validates all but the OAuth settings. Its errors name the field.
func (config *ServerConfig) Check() error {
	switch {
	case (config.URL == "") == (config.Queue == ""):
		return fault.Invalid("tool.config", "A tool of kind mcp must have exactly one of config.url and config.queue.")
	case config.Queue != "" && !id.Valid(config.Queue):
		return fault.Invalid("tool.config.queue", "A queue's name must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case config.Queue != "" && len(config.Headers) > 0:
		return fault.Invalid("tool.config.headers",
			"config.headers can't be used with config.queue; set the headers on the tool worker that serves the queue.")
	}
	most := MaxTimeout
	if config.Queue != "" {
		most = maxWorkerTimeout
	}
	if config.TimeoutMS < 0 || config.TimeoutMS > most.Milliseconds() {
		return fault.Invalid("tool.config.timeout_ms", "config.timeout_ms must be between 0 and %d.", most.Milliseconds())
	}
	for name, one := range config.Tools {
		if one.Approval != "" && one.Approval != "never" && one.Approval != agent.Always {
			return fault.Invalid("tool.config.tools", "approval must be \"never\" or \"always\" for the tool %.100q.", name)
		}
	}
	if config.URL == "" {
		return nil
	}
	return checkRequest(config.URL, config.Headers)
}

// checkRequest rejects an address or headers that can't be used for requests, and masks that stand for secrets.
func checkRequest(address string, headers map[string]string) error {
	target, err := url.Parse(address)
	if err != nil || target.Host == "" || target.User != nil || target.Scheme != "http" && target.Scheme != "https" {
		return fault.Invalid("tool.config.url", "config.url must be an absolute http or https URL without a user name or password.")
	}
	if !safehttp.ValidPort(target) {
		return fault.Invalid("tool.config.url", "The port in url must be at most 65535.")
	}
	for name, value := range headers {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || RefusedHeader(name) {
			name, _, _ = strings.Cut(name, ":") // what follows may be the value
			return fault.Invalid("tool.config.headers", "The header %.64q is invalid or not allowed.", name)
		}
		if value == shownSecret {
			return fault.Invalid("tool.config.headers",
				"The header %.64q is set to the placeholder \"********\"; send the real value, or omit the header.", name)
		}
	}
	return nil
}

// Repeatable implements Kind: the tenant declares it. What the server says of itself doesn't count.
func (k *Server) Repeatable(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent }

// listTimeout limits the time for asking a server what it offers.
const listTimeout = 30 * time.Second

// list asks a server for its tools.
func (k *Server) list(ctx context.Context, t *agent.Tool) ([]mcp.Tool, error) {
	var config ServerConfig
	if err := strictjson.Decode(t.Config, &config); err != nil {
		return nil, fault.New(fault.Internal, "invalid config for %s", t.ID).Because(err)
	}
	if config.Queue != "" {
		return k.o.Reported(ctx, t.TenantID, config.Queue)
	}
	bounded, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	tools, err := k.ask(bounded, t, &config)
	if err != nil && ctx.Err() == nil && bounded.Err() != nil {
		return nil, fault.New(fault.Timeout, "The MCP server did not list its tools within %v.", listTimeout).Because(err)
	}
	return tools, err
}

func (k *Server) ask(ctx context.Context, t *agent.Tool, c *ServerConfig) ([]mcp.Tool, error) {
	o, err := k.options(t, c)
	if err != nil {
		return nil, err
	}
	if c.personal() {
		if o.Client, _, err = k.o.Personal(ctx, t, agent.Lister(ctx)); err != nil {
			return nil, err
		}
	}

	session, err := mcp.Connect(ctx, o)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return session.Tools(ctx)
}

// client returns the HTTP client for the server that t is, or that offers t.
func (k *Server) client(t *agent.Tool, c *ServerConfig) (Doer, error) {
	switch {
	case c.OAuth == nil:
		return k.o.Client, nil
	case c.personal() && k.o.Personal != nil: // the caller replaces this client, which has no token
		return k.o.Client, nil
	case c.personal(), k.o.OAuth == nil:
		return nil, fault.Invalid("tool.config.oauth", "This node does not support OAuth for tools.")
	}
	return k.o.OAuth(t)
}

// personal reports whether each principal has its own login at the server.
func (config *ServerConfig) personal() bool {
	return config.OAuth != nil && config.OAuth.Grant == toolauth.Personal
}

// clientOfRun returns the client with the login of the run's principal. Partners and customers choose
// their principals' names themselves, so their runs get no login.
func (k *Server) clientOfRun(ctx context.Context, in *Invocation) (client Doer, login string, err error) {
	if in.User.Origin != "" {
		return nil, "", fault.New(fault.Forbidden,
			"The tool needs a personal login, so it can't be called in the run of a partner or a customer.").
			With("reason", "personal_login")
	}

	if k.o.CheckPersonal != nil {
		if err := k.o.CheckPersonal(ctx, in.Auth.TenantID, in.RunID); err != nil {
			return nil, "", err
		}
	}
	return k.o.Personal(ctx, in.Tool, agent.LoginOwner(in.Auth))
}
