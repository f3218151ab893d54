package released_test

import (
	"crypto/rand"
	"encoding/base64"

	"github.com/nexixai/agentos/tests/harness"
)

// createSetupToken hands a node the key and the files of a set-up token, which it must keep only in memory.
func (w *secretsWorld) createSetupToken(n *harness.Node) {
	w.Helper()
	random := func(fields ...string) string {
		secret := make([]byte, 32)
		_, _ = rand.Read(secret) // it never fails
		return w.note(base64.StdEncoding.EncodeToString(secret), fields...)
	}

	body := harness.JSON(`{"token_id":"0123456789abcdef","stack_id":"stk_later","host":"127.0.0.1:1","ttl_seconds":600,
		"key":%q,"files":%q}`, random("AdminSetup.key"), random("AdminSetup.files", "ClusterSetupAnswer.files"))

	postToSocket(w.T, n, "/v1/admin:setup", body)
}
