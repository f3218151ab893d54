package released_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// member stores a tenant member's key, file, and run in a conversation.
func (w *fixtureWriter) member() {
	w.MemberKey = w.send(w.admin, "POST", "/v1/admin/tenants/tnt_fixture/keys",
		`{"principal_id":"usr_member","roles":["tenant_member"],"agent_ids":["agt_fixture"]}`).Str("key.secret")
	member := w.tenant.As(w.MemberKey)
	defer member.Close()
	w.expect(w.tenant, "/v1/files/"+w.send(member, "POST", "/v1/files?name=own.txt", "A member's.").Str("file.file_id"))
	w.finish(createRun(w.t, member, "a member's turn", inConversation))
}

// checkMember checks that the fixture's member still has its own records, and no others.
func checkMember(t *testing.T, member *harness.Client) {
	t.Helper()
	for _, list := range []string{"agents", "files", "runs", "runs?conversation_id=cnv_fixture"} {
		name, _, _ := strings.Cut(list, "?")
		if a := member.Want(t, 200, "GET", "/v1/"+list, nil); a.At(name+".0") == nil || a.At(name+".1") != nil {
			t.Errorf("the member's %s: got %s, want one", list, a.Body)
		}
	}
}
