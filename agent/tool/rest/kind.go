package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/safehttp"
)

// Kind is the kind rest.
type Kind struct {
	// Client makes the requests. It must be a safehttp.Client, or never follow redirects.
	Client tool.Doer
	// OAuth returns the client for a tool whose config has oauth. It is required for such tools.
	OAuth func(*agent.Tool) (tool.Doer, error)
}

var _ tool.Kind = (*Kind)(nil)

// Repeatable implements tool.Kind. agent.Tool.Offered has considered the operation's method.
func (*Kind) Repeatable(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent }

// ReadsOnly reports whether a call of an offered tool has no effect.
func (*Kind) ReadsOnly(t *agent.Tool) bool {
	c, _ := configOf(t) // Check has accepted it
	return len(c.Operations) == 1 && c.Operations[0].Safe()
}

// Operations returns the definitions of the tools that t offers.
func (*Kind) Operations(t *agent.Tool) (tools []mcp.Tool) {
	c, _ := configOf(t) // Check has accepted it
	for _, o := range c.Operations {
		var schema bytes.Buffer
		_ = json.Compact(&schema, o.InputSchema) // it is valid or empty
		tools = append(tools, mcp.Tool{Name: o.Name, Description: o.Description, InputSchema: schema.Bytes()})
	}
	return tools
}

// CheckArguments refuses an input from which no request can be built, before anybody approves it.
func (*Kind) CheckArguments(t *agent.Tool, input json.RawMessage) error {
	_, err := newCall(t, input)
	return err
}

// Warnings names an address that this node doesn't connect to, and arguments that are never
// checked or sent.
func (k *Kind) Warnings(ctx context.Context, t *agent.Tool) []string {
	c, _ := configOf(t) // Check has accepted it
	warnings := tool.Reachable(ctx, k.Client, c.URL)
	if c.OAuth != nil && len(warnings) == 0 {
		warnings = tool.Reachable(ctx, k.Client, c.OAuth.TokenURL)
	}
	for _, o := range c.Operations {
		for _, note := range tool.Unchecked(o.InputSchema) {
			warnings = append(warnings, "Operation "+o.Name+": "+note)
		}
		if unused := o.unused(); len(unused) > 0 {
			warnings = append(warnings, fmt.Sprintf("The operation %s never sends %s; use each argument in path, or move it into body.",
				o.Name, fault.Enumerate(unused)))
		}
	}
	return warnings
}

// Invoke implements tool.Kind. in.Tool is one of the tools that an API offers.
func (k *Kind) Invoke(ctx context.Context, in *tool.Invocation) (json.RawMessage, error) {
	c, err := newCall(in.Tool, in.Input)
	if err != nil {
		return nil, err
	}
	client := k.Client
	if c.config.OAuth != nil {
		if client, err = k.OAuth(in.Tool); err != nil {
			return nil, tool.MarkUnsent(err)
		}
	}
	request, err := c.request(safehttp.WithoutRedirects(ctx), in)
	if err != nil {
		return nil, tool.MarkUnsent(err)
	}
	response, err := in.Send(client, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	// The credentials are masked in an error, but not the arguments, which the model may have to correct.
	sent := &http.Request{URL: c.base, Header: cmp.Or(response.Request, request).Header.Clone()}
	for name := range c.header {
		sent.Header.Del(name)
	}
	if response.StatusCode/100 == 3 && !c.notModified(response) {
		target, _, _ := strings.Cut(response.Header.Get("Location"), "?") // a query may be signed
		return nil, errRedirect(in.Tool, request.URL.Host, excerpt.New(sent, []byte(target)).Text, response.StatusCode)
	}

	body, err := c.readBody(ctx, sent, response)
	if err != nil || len(c.config.ResponseHeaders) == 0 {
		return body, err
	}
	return c.withHeaders(ctx, sent, response, body), nil
}

func errRedirect(t *agent.Tool, host, target string, status int) error {
	err := fault.New(fault.InvalidRequest, "%.200s responded with a redirect to %.200q (status %d), which is not followed.",
		host, target, status).With("status", status)
	if t.Idempotent || status != http.StatusFound && status != http.StatusSeeOther {
		return err
	}
	err.Message += " " + tool.CheckFirst // these are how some APIs report success
	return err.Unknown()
}

func (c *call) request(ctx context.Context, in *tool.Invocation) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, c.operation.Method, c.url, bytes.NewReader(c.body))
	if err != nil {
		return nil, err
	}
	header := request.Header
	header.Set("Accept", "application/json, */*;q=0.8")
	header.Set("User-Agent", "agentos")
	maps.Copy(header, c.header)
	for name, value := range c.config.Headers {
		header.Set(name, value)
	}
	if c.contentType != "" && (c.operation.Encoding != "" || header.Get("Content-Type") == "") {
		header.Set("Content-Type", c.contentType)
	}
	// When a reused connection breaks, net/http resends a request whose body it can rewind, if it has this
	// header in canonical case, or a method that only reads. That could repeat an effect.
	header.Del(tool.HeaderEffect)
	if !c.operation.Safe() && request.Method != http.MethodOptions {
		header[strings.ToLower(tool.HeaderEffect)] = []string{in.EffectID}
	} else if !in.Tool.Idempotent {
		request.Body, request.GetBody = io.NopCloser(bytes.NewReader(c.body)), nil
	}
	if values := header.Values("X-Idempotency-Key"); values != nil { // likewise
		header.Del("X-Idempotency-Key")
		header[strings.ToLower("X-Idempotency-Key")] = values
	}
	return request, nil
}
