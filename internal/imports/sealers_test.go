package imports_test

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// sealers says for each file that calls Seal what becomes of its values when the seal key is replaced.
// A value that stays must be in the list of "cluster status --secrets", under the kinds named here.
var sealers = map[string]string{
	"agent/bucket/key.go":                 "exempt: the keys of files, which protect only content from before the switch",
	"agent/bucket/service.go":             "exempt: heartbeats and markers have no secret",
	"agent/bucket/settings.go":            "listed: file_bucket",
	"agent/schedule/triggers.go":          "listed: trigger",
	"agent/seal.go":                       "listed: tool",
	"agent/toolauth/config.go":            "listed: tool",
	"agent/webhook/service.go":            "listed: webhook",
	"backup/targets.go":                   "listed: backup_target",
	"cmd/agentos/internal/install/add.go": "exempt: a set-up token has a key of its own, and ends",
	"internal/credential/credential.go":   "listed: tool_tokens, tool_clients, personal_logins, issuer",
	"internal/urlkey/urlkey.go":           "listed: webhook_url, backend_url",
	"model/backend/connect.go":            "listed: backend_key",
	"model/backend/headers.go":            "listed: backend_headers",
	"node/credentials.go":                 "exempt: the leader replaces the CA and the gossip key",
	"node/eligibility.go":                 "exempt: it only guards its callers",
	"node/simulation.go":                  "exempt: only tests have it",
	"peer/cluster/authority.go":           "exempt: the leader replaces the CA",
	"peer/cluster/rotate.go":              "exempt: the leader replaces the gossip key",
	"peer/cluster/secret.go":              "exempt: the switch revokes join secrets",
	"peer/setup/bundle.go":                "exempt: a set-up token has a key of its own, and ends",
	"peer/trust/keyring.go":               "exempt: it implements Seal",
	"peer/trust/seal.go":                  "exempt: it implements Seal",
	"storage/replica/encrypt.go":          "exempt: each backup target gets a new backup after the switch",
	"web/console/login.go":                "exempt: the switch ends all cookies",
}

// TestSealers fails for a new kind of secret that would stay exposed unnoticed after "cluster rekey".
func TestSealers(t *testing.T) {
	var callers []string
	kinds := map[string]bool{} // the texts in the files that list secrets

	for _, f := range parse(t) {
		if f.test || within(f.path, "tests") {
			continue
		}

		for n := range ast.Preorder(f.ast) {
			if text, ok := n.(*ast.BasicLit); ok && strings.HasSuffix(f.path, "/listed_secrets.go") {
				kinds[strings.Trim(text.Value, `"`)] = true
			}
			if call, ok := n.(*ast.CallExpr); ok && isSealCall(call) {
				callers = append(callers, f.path)
			}
		}
	}

	slices.Sort(callers)
	if got, want := slices.Compact(callers), slices.Sorted(maps.Keys(sealers)); !slices.Equal(got, want) {
		t.Errorf("each caller of Seal needs a row in sealers:\ngot  %v\nwant %v", got, want)
	}

	for file, fate := range sealers {
		listed, isListed := strings.CutPrefix(fate, "listed: ")
		for kind := range strings.SplitSeq(listed, ", ") {
			if isListed && !kinds[kind] {
				t.Errorf("%s: no listed_secrets.go has the kind %s", file, kind)
			}
		}
	}
}

func isSealCall(call *ast.CallExpr) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	return ok && selector.Sel.Name == "Seal"
}
