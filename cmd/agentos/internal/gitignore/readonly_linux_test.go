package gitignore_test

import (
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
)

func TestProtect_ReadOnlyDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Chmod(".", 0o555); err != nil {
		t.Fatal(err)
	}

	// Root may write anywhere, so this thread uses the files as another user.
	if os.Geteuid() == 0 {
		const nobody = 65534
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		if err := unix.Setfsuid(nobody); err != nil {
			t.Fatal(err)
		}
		defer unix.Setfsuid(0)
	}

	if err := gitignore.Protect(".", "keys"); err != nil {
		t.Errorf("got %v, want no error", err)
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) > 0 {
		t.Errorf("got %v and %v, want an empty directory", entries, err)
	}
}
