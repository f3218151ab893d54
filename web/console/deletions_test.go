package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// The page offers to delete only what is planned or waits, and to refuse only a buyer's request.
func TestDeletions(t *testing.T) {
	api := of(map[string]string{"GET /v1/run-deletions": `{"deletions":[],"next_cursor":null}`})
	b, base := signedIn(t, api)
	secret := token(t, b.page(base+"/deletions"))

	for status, want := range map[string][2]bool{"planned": {true, false}, "waiting": {true, true}, "deleted": {false, false}} {
		api.fixed["POST /v1/run-deletions"] = `{"deletions":[{"status":"` + status + `","user_id":"ann",
			"peers":[{"organization":"globex","status":"refused","reason":"<b>No.</b>"}]}],"notes":["Backups stay."]}`

		code, page := b.do("POST", base+"/deletions", url.Values{"token": {secret}, "user": {"ann"}})
		got := [2]bool{strings.Contains(page, `value="delete"`), strings.Contains(page, `value="refuse"`)}
		if code != 200 || got != want || !strings.Contains(page, "refused: &lt;b&gt;No.") || !strings.Contains(page, "Backups stay.") {
			t.Errorf("%s: got status %d and the buttons %v, want 200 and %v\n%s", status, code, got, want, page)
		}
	}

	if code, _ := b.do("POST", base+"/deletions", url.Values{"token": {secret}, "buyer": {"acme"}, "decision": {"refuse"}}); code != 400 {
		t.Errorf("a refusal without a reason: got status %d, want 400", code)
	}
}
