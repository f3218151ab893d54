package agents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

// toolFlags are the flags that "tools add" and "agents connect" share.
type toolFlags struct {
	tool       client.Tool
	oauth      oauthFlags
	headerFile string
	headers    map[string]string
}

// read reads the credentials that the flags name.
func (f *toolFlags) read() (err error) {
	if f.headers, err = cli.ReadHeaders(f.headerFile); err != nil {
		return err
	}
	return f.oauth.read()
}

// apply changes the settings of v that the flags name.
func (f *toolFlags) apply(cmd *cobra.Command, v *client.Tool) error {
	edit.Set(cmd, "description", &v.Description, f.tool.Description)
	edit.Set(cmd, "send-caller", &v.SendCaller, f.tool.SendCaller)
	edit.Set(cmd, "idempotent", &v.Idempotent, f.tool.Idempotent)
	edit.SetMember(cmd, "header-file", &v.Config, "headers", f.headers)

	if f.tool.Approval != "" || edit.Emptied(cmd, "approval") {
		v.Approval = f.tool.Approval
	}
	if v.Approval != agent.Always { // these settings can't exist without an approval
		v.AutoApprove = nil
		v.SeparateApprover = v.SeparateApprover && approvesSome(v)
	}
	return f.oauth.apply(cmd, &v.Config)
}

// approvesSome reports whether some of a server's tools need an approval by a setting of their own.
func approvesSome(v *client.Tool) bool {
	for _, own := range edit.Member[map[string]tool.ServerTool](v.Config, "tools") {
		if own.Approval == agent.Always {
			return true
		}
	}
	return false
}

// clearTool removes the fields that the node sets.
func clearTool(v *client.Tool) {
	*v = client.Tool{
		Kind: v.Kind, Description: v.Description, InputSchema: v.InputSchema, Config: v.Config,
		Idempotent: v.Idempotent, WaitMS: v.WaitMS, RetryForMS: v.RetryForMS, SendCaller: v.SendCaller, Bind: v.Bind,
		Approval: v.Approval, AutoApprove: v.AutoApprove, SeparateApprover: v.SeparateApprover,
	}
}

// editTool stores the tool that change makes of the stored one, which is nil if there is none.
func editTool(
	ctx context.Context, c *cli.Conn, toolID string, change func(stored *client.Tool) (*client.Tool, error),
) (*client.Tool, error) {
	read := func() (*client.Tool, error) { return c.GetTool(ctx, toolID) }

	return edit.Object(c, read, func(conditional *client.Client, stored *client.Tool) (*client.Tool, error) {
		v, err := change(stored)
		if err != nil {
			return nil, err
		}

		clearTool(v)
		return putKeepingSecrets(ctx, conditional, toolID, v)
	})
}

// putKeepingSecrets puts a tool whose secrets may be masked. The node keeps those, unless they would go elsewhere.
func putKeepingSecrets(ctx context.Context, c *client.Client, toolID string, v *client.Tool) (*client.Tool, error) {
	if !bytes.Contains(v.Config, []byte(agent.ShownSecret)) {
		return c.PutTool(ctx, toolID, *v)
	}

	type body struct {
		Tool *client.Tool `json:"tool"`
	}
	answer, err := c.Do(ctx, client.Request{
		Method: http.MethodPut, Path: "/v1/tools/" + url.PathEscape(toolID), Query: url.Values{"keep_secrets": {"true"}},
		Body: body{v}, Slow: true,
	})
	if err != nil {
		return nil, hintAtSecret(err)
	}

	var stored body
	err = json.Unmarshal(answer.Body, &stored)
	return stored.Tool, err
}

// hintAtSecret names the flags for a secret that the node doesn't keep.
func hintAtSecret(err error) error {
	field, _ := fault.Of(err).Details["field"].(string)

	switch strings.TrimPrefix(field, "tool.") {
	case "config.headers":
		return cli.WithHint(err, `give the headers again with --header-file, or remove them with --header-file ""`)
	case "config.oauth":
		return cli.WithHint(err, "give the secret again with --oauth-client-secret-file or --oauth-private-key-file, "+
			`or remove OAuth with --oauth ""`)
	}
	return err
}

// asKind returns a copy of a stored tool, which may be nil, as a tool of a kind. Another kind has other
// arguments and another config, so it keeps only the settings that are independent of those.
func asKind(stored *client.Tool, kind string) client.Tool {
	v := *cmp.Or(stored, new(client.Tool))
	if v.Kind == kind {
		return v
	}

	return client.Tool{
		Kind: kind, Description: v.Description, WaitMS: v.WaitMS, RetryForMS: v.RetryForMS,
		Approval: v.Approval, SeparateApprover: v.SeparateApprover,
	}
}

// configMembers returns the members of a tool's config, and none if it has no config.
func configMembers(t *client.Tool) (members map[string]json.RawMessage) {
	if json.Unmarshal(t.Config, &members) != nil {
		return nil
	}
	return members
}
