package console_test

import (
	"net/url"
	"strings"
	"testing"
)

const brokenTarget = `{"name":"nightly","directory":"/mnt/backups","every_seconds":86400,"at":"02:30","keep_last":14,"keep_days":0,` +
	`"last_backup":{"name":"agentos-x.backup","time":"2026-11-25T02:30:00Z","bytes":2048},"last_failure":{"time":"2026-11-26T02:30:00Z","reason":"the disk is full","attempts":3}}`

// TestBackups: an operator sees at a glance that backups fail, and why, on the page of the cluster too.
func TestBackups(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/admin/cluster":        `{"cluster":{"cluster_id":"clu_a","leader":"stk_a","members":[]}}`,
		"GET /v1/admin/backup-targets": `{"backup_targets":[` + brokenTarget + `],"next_cursor":null}`, "GET /v1/admin/backup-targets/nightly": `{"backup_target":` + brokenTarget + `}`,
		"POST /v1/admin/backup-targets/nightly:run": `{"backup_target":` + brokenTarget + `}`,
		"PUT /v1/admin/backup-targets/nightly":      `{"backup_target":` + brokenTarget + `,"warnings":["The first backup failed."]}`,
	})
	b, base := signedIn(t, api)
	for _, path := range []string{"/cluster", "/backups", "/backups/nightly"} {
		if page := b.page(base + path); !strings.Contains(page, "the disk is full") || !strings.Contains(page, "2026-11-25 02:30:00 UTC") {
			t.Errorf("%s lacks the failure or the last good backup:\n%s", path, page)
		}
	}
	page := b.page(base + "/backups/nightly")
	form := url.Values{"token": {token(t, page)}, "do": {"run"}}
	b.do("POST", base+"/backups/nightly", form)
	if len(api.asked) != 1 || !strings.HasPrefix(api.asked[0], "POST /v1/admin/backup-targets/nightly:run") {
		t.Errorf("to back up now, the node is asked %q", api.asked)
	}
	fresh := strings.Replace(brokenTarget, `"last_failure":{"time":"2026-11-26T02:30:00Z","reason":"the disk is full","attempts":3}`, `"requested_at":"2026-11-26T08:00:00Z"`, 1)
	api.fixed["GET /v1/admin/backup-targets/nightly"] = `{"backup_target":` + fresh + `}`
	if page := b.page(base + "/backups/nightly"); !strings.Contains(page, "A backup is being written.") {
		t.Errorf("nothing shows that a backup was asked for:\n%s", page)
	}
	form = url.Values{"token": {token(t, page)}, "do": {"save"}, "text": {`{"directory":"/mnt/other"}`}, "seen": {fieldOf(t, page, "seen")}}
	if _, page := b.do("POST", base+"/backups/nightly", form); !strings.Contains(page, "The first backup failed.") {
		t.Errorf("the page doesn't pass on what the node warns of:\n%s", page)
	}
	api.fixed["GET /v1/admin/backup-targets"] = `{"backup_targets":[],"next_cursor":null}`
	if page := b.page(base + "/cluster"); !strings.Contains(page, `<a href="/console/backups">none</a>`) {
		t.Errorf("the page of the cluster doesn't say that there are no backups:\n%s", page)
	}
}

// TestIssuers_Try: the page says what a token may do, or why it isn't accepted, and never shows the token again.
func TestIssuers_Try(t *testing.T) {
	const issuer = `{"issuer_id":"work","url":"https://id.example.com","audiences":["agentos"],"rules":[]}`
	api := of(map[string]string{"GET /v1/admin/issuers/work": `{"issuer":` + issuer + `}`})
	b, base := signedIn(t, api)
	form := url.Values{"token": {token(t, b.page(base+"/issuers/work"))}, "text": {" secret.token.text\n"}}
	for answer, want := range map[string]string{
		`{"accepted":true,"issuer_id":"work","rules":[{"rule":"staff","fits":true}],` +
			`"auth":{"tenant_id":"tnt_a","principal":{"principal_id":"work.ann"},` +
			`"roles":["tenant_user"]}}`: "The token acts as work.ann in tnt_a, with the role tenant_user.",
		`{"accepted":false,"reason":"No rule fits.","issuer_id":"work",` +
			`"rules":[{"rule":"staff","fits":false,` +
			`"reason":"The claim groups is missing."}]}`: "The rule staff doesn’t match: The claim groups is missing.",
	} {
		api.fixed["POST /v1/admin/issuers:explain"] = `{"explanation":` + answer + `}`
		_, page := b.do("POST", base+"/issuers/work/try", form)
		if !strings.Contains(page, want) || strings.Contains(page, "secret.token") {
			t.Errorf("the page lacks %q, or has the token:\n%s", want, page)
		}
	}
	if got := api.asked[0]; !strings.HasSuffix(got, `{"token":"secret.token.text"}`) {
		t.Errorf("the node is asked %s", got)
	}
}
