package federation_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// What a seller gets of a text, and what its buyer gets back and is told.
//
// Requirements: B4, P5.
func TestRedaction_BoughtAgent(t *testing.T) {
	t.Parallel()
	tr := newTranslation(t, suite.Binary(t), 1, "--stream")

	t.Run("output schema", tr.restoresBySchema)
	t.Run("notice", func(t *testing.T) {
		tr.agreed(t, wantNotice(t, tr.buyer, translator, "Write to [EMAIL_qhzkrwmtbxpa]"))
	})
	t.Run("notice of a question", func(t *testing.T) {
		wantChatNotice(t, tr.buyer, translator, `/call tool.ask {"question":"Is it zqann@example.com or [EMAIL_qhzkrwmtbxpa]?"}`)
	})
	t.Run("notice of a local agent", func(t *testing.T) {
		tr.buyer.Want(t, 201, "PUT", "/v1/agents/agt_local", `{"agent":{"policy_id":"pol_reversible"}}`)
		wantNotice(t, tr.buyer, "agt_local", "Write to [EMAIL_qhzkrwmtbxpa]")
	})
	t.Run("the manual's ruleset", tr.hidesCredentials)
}

func (tr *translation) restoresBySchema(t *testing.T) {
	for document, left := range map[string]int64{
		`{"mail":"Regards\nwww.example.com\nzqann@example.com"}`:      0,
		`{"mail":"zqann@example.com","note":"Use a <style> element"}`: 1,
	} {
		runID := tr.buyer.Ask(t, translator, "/say "+document, `"output_schema":{"type":"object"}`)
		got := await(t, tr.buyer.Client, runID, final)

		value := got.Str("run.output.value.mail")
		if text := harness.At(harness.Decode([]byte(got.Str("run.output.text"))), "mail"); text != value {
			t.Errorf("got %q in the text, want %q as in the value", text, value)
		}

		restored := strings.HasSuffix(value, "zqann@example.com")
		counted := max(got.Int("run.unrestored_placeholders"), 0) // 0 is left out
		if restored != (left == 0) || counted != left {
			t.Errorf("got %s, want %d placeholders and their count", got.Body, left)
		}
	}
}

// wantNotice checks that each interface reports the one placeholder that stays when an agent says text.
func wantNotice(t *testing.T, tn *harness.Tenant, agentID, text string) (runID string) {
	t.Helper()
	input := "/say zqbob@example.org: " + text
	runID = tn.Ask(t, agentID, input)
	if got := await(t, tn.Client, runID, final); got.Int("run.unrestored_placeholders") != 1 {
		t.Errorf("got %s, want a count of 1", got.Body)
	}

	const notice = "the output has 1 placeholder(s) whose value was not restored"
	mentions(t, runCLI(t, tn, "runs", "get", runID), notice, "zqbob@example.org")
	mentions(t, runCLI(t, tn, "runs", "create", "--agent", agentID, "--text", input, "--watch"), notice)
	wantChatNotice(t, tn, agentID, input)
	return runID
}

func wantChatNotice(t *testing.T, tn *harness.Tenant, agentID, input string) {
	t.Helper()
	for _, stream := range []bool{false, true} {
		got := tn.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
			`{"model":"agent/%s","stream":%t,"messages":[{"role":"user","content":%q}]}`, agentID, stream, input))
		mentions(t, string(got.Body), `"unrestored_placeholders":1}`)
	}
}

func (tr *translation) hidesCredentials(t *testing.T) {
	guide, err := os.ReadFile("../../docs/how-to/policies.md")
	if err != nil {
		t.Fatal(err)
	}
	ruleset := regexp.MustCompile(`(?s)put pol_credentials --file - <<'END'\n(.*?)END\n`).FindSubmatch(guide)
	if ruleset == nil {
		t.Fatal("the guide has no ruleset pol_credentials")
	}

	path := filepath.Join(t.TempDir(), "ruleset.yaml")
	if err := os.WriteFile(path, ruleset[1], 0o600); err != nil {
		t.Fatal(err)
	}
	commandAs(t, tr.acme, tr.buyer.Key, true, "rulesets", "put", "pol_credentials", "--file", path)
	tr.offers(t, true, "use", "globex/"+translator, "--ruleset", "pol_credentials")
	commandAs(t, tr.acme, tr.buyer.Key, true, "routes", "put", "rte_globex_"+translator, "--restore-values=false")

	printed := commandAs(t, tr.acme, tr.acme.AdminKey(t), true, "cluster", "token", "create")
	joinToken := regexp.MustCompile(`ajt_[\w.-]+`).FindString(printed)

	for text, want := range map[string]string{
		"postgres://app:$@db.example.com:5432/shop":   "postgres[REDACTED:custom:login]db.example.com:5432/shop",
		"Authorization: Bearer $":                     "[REDACTED:custom:authorization]",
		`{"password": "$", "next_page_token": "a1"}`:  `{"[REDACTED:custom:password]": "[REDACTED:custom:password]", "next_page_token": "a1"}`,
		"{'password': '$'}":                           "{'[REDACTED:custom:password]",
		"SECRET_KEY=$":                                "[REDACTED:custom:password]",
		`password  =  "$"`:                            `[REDACTED:custom:password]"`,
		"DB_PASSWORD=$\nPORT=1":                       "DB_[REDACTED:custom:password]\nPORT=1",
		"[10:15] Ann: my card is 4111 1111 1111 1111": "[10:15] Ann: my card is [REDACTED:card]",
		"Teléfono: 612 34 56 78":                      "Teléfono: [REDACTED:phone]",
		"Join with " + joinToken + ".":                "Join with [REDACTED:secret].",
	} {
		runID := tr.ask(t, translator, strings.ReplaceAll(text, "$", "q7Lm2Xw9Rt4YbKc8")).Str("run.run_id")
		if got := tr.seller.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.input.text"); got != want {
			t.Errorf("the seller got %q, want %q", got, want)
		}
	}
}
