package mcpserver

import (
	"cmp"
	"net/http"
	"strings"
)

// Mailbox returns an MCP server at origin/mail/mcp together with its authorization server. It has
// neither a listener nor stored tokens, so it works in virtual time and with a store fixture.
//
// A test chooses the account by the authorization code. The code "code-ann" yields the tokens
// "access-ann" and "refresh-ann", with which the tool "read" returns "mail-ann". Access tokens are
// announced to last 20 seconds.
func Mailbox(origin string) http.Handler {
	issuer := origin + "/mail"
	server := &Server{revision: Latest, tools: []Tool{{
		Name: "read", Description: "Reads the mail.", InputSchema: map[string]any{"type": "object"}, Call: readMail,
	}}}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/oauth-protected-resource/mail/mcp", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 200, `{"resource":%q,"authorization_servers":[%q]}`, issuer+"/mcp", issuer)
	})
	mux.HandleFunc("GET /.well-known/oauth-authorization-server/mail", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 200, `{"issuer":"%s","authorization_endpoint":"%[1]s/authorize","token_endpoint":"%[1]s/token",
			"registration_endpoint":"%[1]s/register","code_challenge_methods_supported":["S256"],
			"token_endpoint_auth_methods_supported":["client_secret_post"]}`, issuer)
	})
	mux.HandleFunc("POST /mail/register", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 201, `{"client_id":%q,"client_secret":%q}`, ClientID, ClientSecret)
	})
	mux.HandleFunc("POST /mail/token", issueMailTokens)
	mux.HandleFunc("/mail/mcp", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "access") {
			w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		server.ServeHTTP(w, r)
	})
	return mux
}

func issueMailTokens(w http.ResponseWriter, r *http.Request) {
	refresh := cmp.Or(r.FormValue("refresh_token"), strings.Replace(r.FormValue("code"), "code", "refresh", 1))
	access := strings.Replace(refresh, "refresh", "access", 1)
	respond(w, 200, `{"access_token":%q,"refresh_token":%q,"token_type":"bearer","expires_in":20}`, access, refresh)
}

func readMail(_ http.ResponseWriter, r *http.Request, _ Call) any {
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	return Text(strings.Replace(token, "access", "mail", 1))
}
