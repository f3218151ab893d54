package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/tenancy"
)

// Chat completions take files under the rules of files in runs.
//
// Requirements: B1.
func TestChat_Files(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	upload := func(name, content string) string {
		f, _, _, err := c.files.Create(t.Context(), actor("tnt_a"), file.Upload{Name: name, Size: -1, Body: strings.NewReader(content)})
		c.must(err)
		return fmt.Sprintf(`{"type":"file","file":{"file_id":%q}}`, f.ID)
	}
	ask := func(key string, parts ...string) request {
		body := `{"model":"builtin/echo-1","messages":[{"role":"user","content":[` + strings.Join(parts, ",") + `]}]}`
		return request{method: "POST", path: "/v1/chat/completions", key: key, body: body}
	}
	const image = `{"type":"image_url","image_url":{"url":"` + pngURL + `","detail":"high"}}`
	const text = `{"type":"file","file":{"filename":"a.txt","file_data":"data:text/plain,ann@example.com"}}`
	pdf := upload("a.pdf", "%PDF-1.7")

	a := c.want(200, ask(c.secret, image, text, pdf, `{"type":"text","text":"Look."}`))
	want := `ann@example.com\n\nLook.\n[image.png, image/png, 10 bytes]\n[a.pdf, application/pdf, 8 bytes]`
	if got := a.Header.Get("X-AgentOS-Policy"); got != "redacted" {
		t.Errorf("got the decision %q, want that the file's text is redacted", got)
	}
	if !strings.Contains(string(a.raw), want) || !strings.HasSuffix(a.Header.Get("X-AgentOS-Ignored-Fields"), "image_url.detail") {
		t.Errorf("%v %s", a.Header, a.raw)
	}
	stranger, _ := c.key("tnt_b", tenancy.RoleTenantAdmin)
	narrow, _ := c.key("tnt_a", tenancy.RoleTenantUser, tenancy.ModelsInvoke)
	c.want(200, ask(narrow, image))
	c.refuse(403, "forbidden", ask(narrow, pdf))
	c.refuse(404, "not_found", ask(stranger, pdf))
	c.refuse(400, "invalid_request", ask(c.secret, upload("a.zip", "PK\x03\x04\x00")))
	c.refuse(400, "invalid_request", ask(c.secret, `{"type":"image_url","image_url":{"url":"https://example.com/a.png"}}`))
	c.refuse(413, "payload_too_large", ask(c.secret, strings.Repeat(image+",", 20)+image))

	c.admin(200, "PUT", "/v1/policy/rulesets/pol_a", `{"ruleset":{"files":"refuse"}}`)
	c.admin(200, "PATCH", "/v1/admin/tenants/tnt_a", `{"tenant_update":{"default_policy_id":"pol_a"}}`)
	c.refuse(403, "policy_blocked", ask(c.secret, image))
	c.want(200, ask(c.secret, text))
}
