package released_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"path/filepath"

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

	socket := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(n.DataDir, "admin.sock"))
	}}
	defer socket.CloseIdleConnections()

	response, err := (&http.Client{Transport: socket}).Post("http://node/v1/admin:setup", "application/json", bytes.NewReader(body))
	must(w.T, err)
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusCreated {
		w.Fatalf("got %d %s, want a set-up token", response.StatusCode, text)
	}
}
