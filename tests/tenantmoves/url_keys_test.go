package tenantmoves_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// An export masks the keys in URLs, and an import that stored those masks would send every request to a wrong address.
func TestImport_KeysInURLs(t *testing.T) {
	t.Parallel()
	s := sharedSite(t)
	from, to := s.newTenant(t), s.newTenant(t)

	key := "7q" + harness.Marker()
	hook := "http://127.0.0.1:1/hook/" + key
	token := "http://127.0.0.1:1/token?code=" + key
	tool := fmt.Sprintf(`"kind":"rest","config":{"url":"http://127.0.0.1:1","operations":[{"name":"list","method":"GET","path":"/"}],
		"oauth":{"grant":"client_credentials","client_id":"a","client_secret":"a secret","token_url":%q}}`, token)

	from.run(t, 0, "webhooks", "put", "whk_chat", "--url", hook).omits(key)
	from.run(t, 0, "webhooks", "put", "whk_chat", "--event", "failed").omits(key)
	put(t, from.Tenant, "tool", "tool.shop", tool)

	dir := from.export(t)
	if harness.HasMarker(harness.ReadFiles(t, dir), key) {
		t.Error("got the key in the export, want a mask")
	}
	to.importFrom(t, dir, 2, "--all", "--secrets-out", "secrets").says("WHK_CHAT_URL must be set", "TOOL_SHOP_OAUTH_TOKEN_URL must be set")

	to.env = []string{"WHK_CHAT_URL=" + hook, "TOOL_SHOP_OAUTH_TOKEN_URL=" + token, "TOOL_SHOP_OAUTH_CLIENT_SECRET=a secret"}
	to.importFrom(t, dir, 0, "--all", "--secrets-out", "secrets").says("webhook 1 0").omits(key)
	to.importFrom(t, dir, 0, "--all").says("webhook 0 0 1")

	// The files of "export" name the same variables.
	to.run(t, 0, "export", "files").omits(key)
	to.run(t, 0, "diff", "--file", "files").omits(key)

	for path, body := range map[string]string{
		"/v1/webhooks/whk_chat": fmt.Sprintf(`{"webhook":{"url":%q,"events":["agentos.run.failed"]}}`, hook),
		"/v1/tools/tool.shop":   `{"tool":{` + tool + `}}`,
	} {
		wantEqual(t, path, to.Want(t, 200, "POST", path+":plan", body).At("plan.action"), "unchanged")
	}
}
