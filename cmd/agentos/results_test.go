package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

func (d trial) charsets(t *testing.T) {
	add := "files create " + d.write(t, "ru.csv", "\xf2\xee\xe2\xe0\xf0;\xf6\xe5\xed\xe0\r\n")
	d.run(t, 2, add, "is not UTF-8", "--charset")
	d.run(t, 0, "files list", "!ru.csv")
	d.run(t, 2, add+" --charset martian", "must be a known encoding")
	d.run(t, 0, add+" --charset koi8-r", "koi8-r")
	d.run(t, 0, add+" --charset cp1251", "windows-1251", "text/csv")
	d.run(t, 0, "files create --charset cp1251 "+d.write(t, "utf8.csv", "товар"), "!windows-1251")
	d.run(t, 0, "runs create --agent agt_sample_echo_v1 --watch --file @/ru.csv --charset cp1251", "товар;цена")
	d.run(t, 1, "receipts verify @/ru.csv", "a CSV file because it is not signed", "--export")
}

// put stores an object of a group of commands.
func (d trial) put(t *testing.T, group, id, definition string, want ...string) {
	t.Helper()
	d.run(t, 0, group+" put "+id+" --file "+d.write(t, "object.yaml", definition), want...)
}

func (d trial) failedCalls(t *testing.T) {
	var broken atomic.Bool
	mcp := mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{Name: "find"})
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !broken.Load() {
			mcp.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprint(w, "database is locked\nfor ann@example.com ", r.Header.Get("X-Key"), strings.Repeat(" x", 400), " tail")
	}))
	defer shop.Close()
	config := "\ndescription: d\nconfig: {url: '" + shop.URL + "', headers: {X-Key: key-12345}}"
	d.put(t, "tools", "tool.shop", "kind: http"+config)
	d.put(t, "tools", "tool.crm", "kind: mcp"+config)
	broken.Store(true)
	d.put(t, "agents", "agt_shop", "name: s\ntool_ids: [tool.shop, tool.crm, tool.echo]")
	call := func(toolID string, want ...string) (runID string) {
		t.Helper()
		out := d.run(t, 0, "runs create --agent agt_shop --watch --output json --text '/call "+toolID+" {}'", want...)
		return regexp.MustCompile(`run_[0-9A-Z]{26}`).FindString(out)
	}
	excerpt := []string{"database is locked for [REDACTED:email]", "!ann@", "!key-12345", "! tail"}
	d.run(t, 0, "runs list --failed-calls --since 2020-01-01",
		call("tool.shop", excerpt...), call("tool.crm.find", excerpt...), "!"+call("tool.echo"))
	d.run(t, 0, "runs list --since 2200-01-01", "!agt_shop")

	d.put(t, "rulesets", "pol_db", "deny: [{name: db, pattern: locked}]")
	d.put(t, "agents", "agt_shop", "name: s\ntool_ids: [tool.shop]\npolicy_id: pol_db")
	call("tool.shop", "response is withheld by policy", "!is locked")
	d.put(t, "agents", "agt_gone", "name: g\nonly_tool: tool.gone")
	d.run(t, 8, "runs create --agent agt_gone --watch --text {}", "There is no tool tool.gone", "!may not call")
}

func (d trial) denyRules(t *testing.T) {
	const rules = "redact: [email]\ndeny: [{name: a, pattern: falcon, direction: in}, {name: b, pattern: heron, direction: out}]"
	d.put(t, "rulesets", "pol_birds", rules)
	d.put(t, "agents", "agt_only", "name: o\nonly_tool: tool.echo\npolicy_id: pol_birds")
	ask := func(code int, word string, want ...string) {
		t.Helper()
		messages := d.write(t, "messages.yaml", `[{role: user, content: '{"text":"`+word+`"}'}]`)
		d.run(t, code, "runs create --agent agt_only --watch --output json --messages "+messages, want...)
	}
	ask(0, "ann@example.com", "!REDACTED")
	ask(8, "falcon", "policy_blocked", "!tool.call.requested")
	ask(8, `f\u0061lcon`, "policy_blocked", "!tool.call.requested")
	ask(8, "heron", "policy_blocked", "The tool was called", `!"status":"ok"`)

	// A rule that is added while the call waits for its approval still stops it.
	d.put(t, "rulesets", "pol_later", "redact: [email]")
	d.put(t, "agents", "agt_later", "name: l\nonly_tool: tool.echo\npolicy_id: pol_later")
	made := d.run(t, 0, "runs create --agent agt_later --text falcon --require-approval tool.echo --output json")
	runID, callID := regexp.MustCompile(`run_[0-9A-Z]{26}`).FindString(made), ""
	for deadline := time.Now().Add(time.Minute); callID == "" && time.Now().Before(deadline); {
		callID = regexp.MustCompile(`tcall_\w+`).FindString(d.run(t, 0, "calls list --output json --run "+runID))
	}
	d.put(t, "rulesets", "pol_later", rules)
	d.run(t, 0, "calls approve "+runID+" "+callID)
	d.run(t, 8, "runs watch --output json "+runID, "Nothing was sent", "!tool.call.requested")

	const check = "rulesets check --ruleset pol_birds --text "
	d.run(t, 0, check+"falcon", "blocked")
	d.run(t, 4, check+"falcon --fail-on blocked")
	d.run(t, 0, check+"wren --fail-on redacted")
	d.run(t, 0, "rulesets check --text 078-05-1120 --fail-on blocked")
	d.run(t, 4, "rulesets check --text 078-05-1120 --fail-on redacted")
	d.put(t, "rulesets", "pol_birds", rules+"\nreport_only: true")
	ask(0, "falcon heron")
}

func (d trial) warnings(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	tool := "kind: http\ndescription: d\nconfig:\n  url: " + server.URL + "\n"
	for _, value := range []string{"Bearer ${SHOP_TOKEN}", "Bearer $SHOP_TOKEN", "%SHOP_TOKEN%", "{{ SHOP_TOKEN }}"} {
		d.put(t, "tools", "tool.w", tool+"  headers: {Authorization: '"+value+"'}",
			"config.headers.Authorization refers to a variable", "from_env", "!SHOP_TOKEN")
	}
	d.put(t, "tools", "tool.w", tool+"  signing_secret: pa$$WORD", "!warning")
	d.run(t, 2, "tools put tool.w --file "+d.write(t, "w.yaml", tool+"  timeout: 5"), `did you mean "tool.config.timeout_ms"?`)
	d.run(t, 2, "tools put tool.w --file "+d.write(t, "w.yaml", tool+"timeout_ms: 5"), "did you mean config.timeout_ms?")
	for field, meant := range map[string]string{
		"instuctions": "instructions", "tools": "tool_ids", "modelRef": "model_ref", "max_steps": "run_defaults.max_steps",
	} {
		d.run(t, 2, "agents put agt_w --file "+d.write(t, "w.yaml", field+": x"), "did you mean "+meant+"?")
	}
	d.follow(t, d.run(t, 0, "models tier fast builtin/echo-1 --output json", "for embed calls", `"tier"`), "!warning")
}

// A tier has no tenant, so a change with --tenant is refused.
func (d trial) tiersAreClusterWide(t *testing.T) {
	const refusal = "tiers are cluster-wide"
	d.run(t, 2, "models tier premium --automatic --tenant tnt_demo", refusal)
	d.run(t, 2, "models tier premium builtin/echo-1 --tenant tnt_demo", refusal)
	d.run(t, 0, "models tier premium --tenant tnt_demo", "automatic", "!"+refusal)
	d.run(t, 0, "models tier premium --automatic", "!"+refusal)
}
