package agents

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

// oauthFlags are the flags of "tools add" and "agents connect" for a server that uses OAuth.
type oauthFlags struct {
	config              toolauth.Config
	secretFile, keyFile string
}

func (o *oauthFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.config.Grant, "oauth", "", `login (then run "agentos tools login"), personal (each person logs in), or client-credentials`)
	f.StringVar(&o.config.ClientID, "oauth-client-id", "", "id of a registered client; without it, a login registers one")
	f.StringVar(&o.secretFile, "oauth-client-secret-file", "", "file with the client's secret")
	f.StringVar(&o.keyFile, "oauth-private-key-file", "", "instead of a secret: file with the client's key (PKCS #8 PEM)")
	f.StringSliceVar(&o.config.Scopes, "oauth-scope", nil, "scopes to request, instead of those that the server asks for")
	f.StringVar(&o.config.Issuer, "oauth-issuer", "", "URL of the only authorization server to accept")
	f.StringVar(&o.config.TokenURL, "oauth-token-url", "", "with client-credentials: the token endpoint; required with --openapi")
	f.StringVar(&o.config.Prompt, "oauth-prompt", "", "prompt to send with a login; some servers issue a refresh token only with consent")
}

// registerClientCredentials is register for a command that has only that grant.
func (o *oauthFlags) registerClientCredentials(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.config.Grant, "oauth", "", "client-credentials: get access tokens for the agent with this OAuth grant")
	f.StringVar(&o.config.TokenURL, "oauth-token-url", "", "the token endpoint; required with --oauth")
	f.StringVar(&o.config.ClientID, "oauth-client-id", "", "id of the registered client")
	f.StringVar(&o.secretFile, "oauth-client-secret-file", "", "file with the client's secret")
	f.StringVar(&o.keyFile, "oauth-private-key-file", "", "instead of a secret: file with the client's key (PKCS #8 PEM)")
	f.StringSliceVar(&o.config.Scopes, "oauth-scope", nil, "scopes to request")
	f.StringVar(&o.config.Issuer, "oauth-issuer", "", "with a key: the audience of its assertion; by default the token endpoint")
}

// read checks the grant, and reads the secrets.
func (o *oauthFlags) read() (err error) {
	c := &o.config

	switch c.Grant {
	case "login":
		c.Grant = toolauth.AuthorizationCode
	case "client-credentials":
		c.Grant = toolauth.ClientCredentials
	case "", toolauth.Personal:
	default:
		return errNoGrant()
	}

	if c.ClientSecret, err = cli.ReadSecret(o.secretFile); err != nil {
		return err
	}
	c.PrivateKey, err = cli.ReadSecret(o.keyFile)
	return err
}

func errNoGrant() error {
	return cli.UsageError("specify --oauth login, --oauth personal or --oauth client-credentials")
}

// apply changes the member oauth of a tool's config.
func (o *oauthFlags) apply(cmd *cobra.Command, config *json.RawMessage) error {
	c := &o.config
	if edit.Emptied(cmd, "oauth") {
		*config = edit.WithMember(*config, "oauth", nil)
	}
	hasGrant := c.Grant != "" || edit.Member[*toolauth.Config](*config, "oauth") != nil

	if c.ClientSecret != "" || c.PrivateKey != "" { // either replaces the other
		*config = edit.WithMember(*config, "oauth.client_secret", nil)
		*config = edit.WithMember(*config, "oauth.private_key", nil)
	}
	if c.Grant == toolauth.ClientCredentials {
		*config = edit.WithMember(*config, "oauth.prompt", nil)
	}

	edit.SetMember(cmd, "oauth", config, "oauth.grant", c.Grant)
	edit.SetMember(cmd, "oauth-client-id", config, "oauth.client_id", c.ClientID)
	edit.SetMember(cmd, "oauth-client-secret-file", config, "oauth.client_secret", c.ClientSecret)
	edit.SetMember(cmd, "oauth-private-key-file", config, "oauth.private_key", c.PrivateKey)
	edit.SetMember(cmd, "oauth-scope", config, "oauth.scopes", c.Scopes)
	edit.SetMember(cmd, "oauth-issuer", config, "oauth.issuer", c.Issuer)
	edit.SetMember(cmd, "oauth-token-url", config, "oauth.token_url", c.TokenURL)
	edit.SetMember(cmd, "oauth-prompt", config, "oauth.prompt", c.Prompt)

	if !hasGrant && edit.Member[*toolauth.Config](*config, "oauth") != nil {
		return errNoGrant()
	}
	return nil
}

// suggestOAuth adds a hint to the error of a server that wants credentials.
func suggestOAuth(err error) error {
	if fmt.Sprint(fault.Of(err).Details["status"]) != fmt.Sprint(http.StatusUnauthorized) {
		return err
	}
	return cli.WithHint(err, "use --oauth login if the server uses OAuth, or pass its API key with --header-file")
}

func toolsLoginCommand(a *cli.App, tools cli.Resource[client.Tool]) *cobra.Command {
	var port uint16
	var noBrowser bool
	cmd := &cobra.Command{
		Use: "login TOOL", Short: "Log in to an MCP server that uses OAuth",
		Long: `Log in to an MCP server that was added with --oauth login, in a browser on this machine. The cluster
stores the tokens and refreshes them. Every run of the tenant that may call the tool then acts with
the access that you grant.

If the server was added with --oauth personal, the login is your own, and only your runs use it. A local
demo creates runs with another key, so log in there a second time with --as tenant_user.`,
		Example: "  agentos tools login crm\n  agentos tools login crm --port 8976 --no-browser",
	}
	cmd.Flags().Uint16Var(&port, "port", 0, "port of the redirect URI http://127.0.0.1:PORT/; a free one when left out")
	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address to open on this machine")

	printTool := tools.Printer
	tools.Printer = func(ctx context.Context, c *cli.Conn, v *client.Tool) error {
		if string(v.Config) != "{}" {
			return printTool(ctx, c, v)
		}
		return a.PrintResponse(c, func(t *cli.Table) { // only administrators get the definition
			t.Row("tool", v.ID)
			t.Row("login", "valid")
		})
	}

	return tools.Change(a, cmd, func(c *client.Client, ctx context.Context, name string) (*client.Tool, error) {
		return loginToTool(ctx, a, c, serverID(name), port, !noBrowser)
	})
}

func loginToTool(ctx context.Context, a *cli.App, c *client.Client, toolID string, port uint16, open bool) (*client.Tool, error) {
	var login *client.ToolLogin
	back, err := a.AwaitRedirect(ctx, port, open, func(redirect string) (address, state string, err error) {
		if login, err = c.BeginToolLogin(ctx, toolID, redirect); err != nil {
			return "", "", err
		}
		return login.AuthorizationURL, login.State, nil
	})
	if err != nil {
		return nil, err
	}
	if code := back.Get("error"); code != "" {
		return nil, fmt.Errorf("the OAuth login was refused: %.300q", strings.TrimSpace(code+" "+back.Get("error_description")))
	}
	return c.CompleteToolLogin(ctx, toolID, client.ToolLoginCallback{
		Attempt: login.Attempt, Code: back.Get("code"), State: back.Get("state"), Issuer: back.Get("iss"),
	})
}
