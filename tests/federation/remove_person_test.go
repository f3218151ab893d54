package federation_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// leaver is a tenant whose administrator usr_ann leaves, with everything that she can leave behind.
type leaver struct {
	*harness.Tenant
	t   *testing.T
	dir string
	env []string

	secrets []string // that she knows
	runs    []string
}

func (l *leaver) sh(command string) harness.Outcome {
	l.t.Helper()
	command = strings.ReplaceAll(command, "tnt_mine", l.ID)
	out := harness.Command(l.t, harness.UpBound, l.dir, l.env, "sh", "-c", command)
	if out.Code != 0 {
		l.t.Fatalf("%s\ngot %+v, want success", command, out)
	}
	l.t.Logf("%s\n%s%s", strings.TrimSpace(command), out.Stdout, out.Stderr)
	return out
}

// issue creates an administrator's key, whose secret Ann knows.
func (l *leaver) issue(by *harness.Client, principalID string) (c *harness.Client, keyID string) {
	key := by.Want(l.t, 201, "POST", "/v1/admin/tenants/"+l.ID+"/keys",
		harness.JSON(`{"principal_id":%q,"roles":["tenant_admin"]}`, principalID))
	l.secrets = append(l.secrets, key.Str("key.secret"))
	return by.As(key.Str("key.secret")), key.Str("key.key_id")
}

func newLeaver(t *testing.T) *leaver {
	d := harness.NewDeployment(t, suite.Binary(t), "AGENTOS_TOOL_NETWORKS=127.0.0.0/8")
	d.Shape = []string{"--orgs", "1", "--nodes", "1"}
	d.Up(t)

	l := &leaver{Tenant: harness.NewTenant(t, d.Admin(t), nil), t: t, dir: t.TempDir()}
	l.env = []string{"PATH=" + l.dir + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + l.dir + "/.config"}
	if err := os.Symlink(suite.Binary(t), filepath.Join(l.dir, "agentos")); err != nil {
		t.Fatal(err)
	}
	l.sh("echo " + d.Admin(t).Key + " > admin.key; agentos keys create --api-url " + d.Node().APIURL +
		" --key-file admin.key --tenant tnt_mine --principal usr_bob --role tenant_admin --out bob.key")
	l.sh("agentos contexts put acme --api-url " + d.Node().APIURL + " --key-file bob.key --admin-key-file admin.key")
	l.sh("agentos contexts use acme")

	ann, _ := l.issue(l.Client, "usr_ann")
	l.issue(l.Client, "usr_ann")
	used, _ := l.issue(ann, "svc_used")
	unused, _ := l.issue(ann, "svc_unused")
	l.issue(unused, "svc_unused_too")

	gone, goneID := l.issue(ann, "svc_gone")
	l.issue(gone, "svc_unused_orphan")
	ann.Want(t, 204, "DELETE", "/v1/admin/tenants/"+l.ID+"/keys/"+goneID, nil)

	_, shared := l.issue(l.Client, "svc_used_by_all")
	l.secrets = append(l.secrets, ann.Want(t, 200, "POST", "/v1/admin/tenants/"+l.ID+"/keys/"+shared+":rotate", nil).Str("key.secret"))

	request := harness.JSON(`{"agent_id":%q,"input":{"type":"text","text":"hello"}}`, l.Agent)
	for id, start := range map[string]string{
		"sch_used": `"cron":"0 9 1 1 *"`, "sch_unused": `"cron":"0 9 1 1 *"`,
		"sch_used_trigger": `"event":{"verify":"bearer","secret":"the-secret-that-ann-knows"}`,
	} {
		ann.Want(t, 201, "PUT", "/v1/schedules/"+id, harness.JSON(`{"schedule":{"run_request":%s,%s}}`, request, start))
	}

	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	used.Want(t, 201, "PUT", "/v1/schedules/sch_used_by_service", harness.JSON(
		`{"schedule":{"run_request":%s,"event":{"verify":"bearer","secret":"the-secret-that-ann-knows"}}}`, request))
	ann.Want(t, 201, "PUT", "/v1/webhooks/whk_hers", `{"webhook":{"url":"`+receiver.URL+`"}}`)

	ann.Want(t, 201, "PUT", "/v1/agents/agt_asks", `{"agent":{"tool_ids":["tool.ask"]}}`)
	l.runs = []string{ann.Ask(t, "agt_asks", `/call tool.ask {"question":"Which?"}`, `"run_options":{"max_wait_ms":600000}`)}

	server := mcpserver.Protect(t, mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "search"}))
	ann.Want(t, 201, "PUT", "/v1/tools/tool.wiki",
		harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"oauth":{"grant":"personal"}}}}`, server.URL))
	login := ann.Want(t, 200, "POST", "/v1/tools/tool.wiki:login", `{"login":{"redirect_uri":"http://127.0.0.1/"}}`)
	back := mcpserver.Consent(t, login.Str("login.authorization_url"))
	ann.Want(t, 200, "POST", "/v1/tools/tool.wiki:complete-login", harness.JSON(`{"login":{"attempt":%q,"code":%q,"state":%q,"iss":%q}}`,
		login.Str("login.attempt"), back.Get("code"), back.Get("state"), back.Get("iss")))
	return l
}

// follow runs steps of the guide for a principal, and fills in their placeholders from earlier output.
// It returns all warnings, and the principals of the other keys.
func (l *leaver) follow(steps []tutorialStep, principalID string) (warnings string, others []string) {
	values := map[string][]string{}
	for i := 0; i < len(steps); i++ {
		command := strings.ReplaceAll(steps[i].command, "usr_ann", principalID)
		placeholder := regexp.MustCompile(`\b[A-Z_]{3,}\b`).FindString(command)
		if placeholder == "" {
			out := l.sh(command).Stdout
			others = append(others, readLeaverList(command, out, principalID, values)...)
			continue
		}

		if strings.Contains(command, "schedules get") { // the next command puts the file again
			i++
			command += `sed -i 's/^\( *\)verify: bearer/&\n\1secret: a-new-secret-for-the-sender/' schedule.yaml` + "\n" + steps[i].command
		}
		for _, value := range values[placeholder] {
			warnings += l.sh("set -e\n" + strings.ReplaceAll(command, placeholder, value)).Stderr
		}
	}
	return warnings, others
}

// readLeaverList adds what a list shows to the values of placeholders. For keys, it returns their other principals.
func readLeaverList(command, table, principalID string, values map[string][]string) (others []string) {
	switch {
	case strings.Contains(command, "keys list"):
		owners := column(table, 1, "key_")
		for i, keyID := range column(table, 0, "key_") {
			placeholder := "UNUSED_KEY"
			switch {
			case owners[i] == "usr_ann":
				placeholder = "HER_KEY"
			case owners[i] == principalID: // it was reviewed as one that she had issued
				continue
			case strings.HasPrefix(owners[i], "svc_used"):
				placeholder = "USED_KEY"
			}

			if placeholder != "HER_KEY" {
				others = append(others, owners[i])
			}
			values[placeholder] = append(values[placeholder], keyID)
		}
	case strings.Contains(command, "audit list"):
		for _, issued := range regexp.MustCompile(`"principal_id":"(svc_\w+)"`).FindAllStringSubmatch(table, -1) {
			others = append(others, issued[1])
		}
	case strings.Contains(command, "webhooks list"):
		values["HER_WEBHOOK"] = column(table, 0, "whk_")
	case strings.Contains(command, "schedules list"):
		values["USED_SCHEDULE"] = column(table, 0, "sch_used")
		values["UNUSED_SCHEDULE"] = column(table, 0, "sch_unused")
	case strings.Contains(command, "runs list"):
		values["RUN"] = append(values["RUN"], column(table, 0, "run_")...)
	case strings.Contains(command, "tools logins"):
		values["TOOL"] = column(table, 0, "tool.")
	}
	return others
}

// TestHowTo_RemovePerson follows the section of tenants.md. Afterwards nothing acts as the person, no
// secret that she knew is accepted, and what was handed over still works.
func TestHowTo_RemovePerson(t *testing.T) {
	t.Parallel()
	l := newLeaver(t)
	mentions(t, l.sh("agentos runs get "+l.runs[0]).Stdout, "usr_ann")
	mentions(t, l.sh("agentos tools logins wiki").Stdout, "usr_ann")

	steps := sectionSteps(t, "tenants.md", "Remove a person")
	warnings, others := l.follow(steps, "usr_ann")
	mentions(t, warnings, "sch_unused, sch_used, sch_used_trigger", l.runs[0], "of svc_unused", "of svc_used_by_all")
	if n := strings.Count(warnings, "will stop"); n != 1 {
		t.Errorf("got %d warnings about schedules, want one for the last of her two keys", n)
	}

	repeated := steps[:slices.IndexFunc(steps, func(s tutorialStep) bool { return strings.Contains(s.command, "runs list") })]
	for i := 0; i < len(others); i++ {
		if slices.Index(others, others[i]) == i {
			_, more := l.follow(repeated, others[i])
			others = append(others, more...)
		}
	}

	for i, secret := range l.secrets {
		if got := l.As(secret).Do(t, "GET", "/v1/runs", nil); got.Status != 401 {
			t.Errorf("secret %d that she knew: got %d, want 401", i, got.Status)
		}
	}
	l.sh("agentos whoami --key-file new.key")
	for _, list := range []string{"schedules list", "tools logins wiki"} {
		if got := l.sh("agentos " + list).Stdout; strings.Contains(got, "usr_ann") {
			t.Errorf("%s: got %s, want nothing of usr_ann", list, got)
		}
	}
	canceled := func() bool { return l.Want(t, 200, "GET", "/v1/runs/"+l.runs[0], nil).Str("run.status") == "canceled" }
	if !harness.Poll(time.Minute, 50*time.Millisecond, canceled) {
		t.Error("her run is still open")
	}

	l.Want(t, 404, "GET", "/v1/webhooks/whk_hers", nil)
	l.As("the-secret-that-ann-knows").Want(t, 401, "POST", "/hooks/"+l.ID+"/sch_used_by_service", `{}`)

	hook := "/hooks/" + l.ID + "/sch_used_trigger"
	l.As("the-secret-that-ann-knows").Want(t, 401, "POST", hook, `{}`)
	runID := l.As("a-new-secret-for-the-sender").Want(t, 202, "POST", hook, `{}`).Str("run_id")
	if got := l.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.principal_id"); got != "usr_bob" {
		t.Errorf("the trigger runs as %q, want usr_bob", got)
	}
	if got := l.sh("agentos audit list --principal usr_ann --all").Stdout; strings.Contains(got, "usr_bob") ||
		!strings.Contains(got, "key.rotate") {
		t.Errorf("got the audit records %s, want all and only hers", got)
	}
}
