package node

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// TestRefreshCertificate_broken checks that a pair which stays broken doesn't fill the audit log with
// reads of its key, and that a further change of the certificate is still tried at once.
func TestRefreshCertificate_broken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "api.pem")
		n := &Node{log: zap.NewNop(), secrets: newSecretReads(), certs: &certificate{certFile: file, keyFile: file}}
		reads := func(content string, during time.Duration) (count int) {
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			for range during / certificateCheck {
				time.Sleep(certificateCheck)
				n.refreshCertificate()
				count += len(n.secrets.take())
			}
			return count
		}
		if got := reads("broken", time.Hour); got < 60 || got > 120 {
			t.Errorf("the key was read %d times in an hour, want about once a minute", got)
		}
		if got := reads("changed", 2*certificateCheck); got != 2 {
			t.Errorf("after a change, the key was read %d times, want 2", got)
		}
	})
}
