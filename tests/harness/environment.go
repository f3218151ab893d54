package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// testVariable matches the AGENTOS_ variables that control tests and benchmarks, not the product.
var testVariable = regexp.MustCompile(`^AGENTOS_(FAULTS$|(TEST|LIFECYCLE|BENCH)_)`)

// Isolated runs do without the user's AgentOS settings and returns its exit code. It removes the
// product's variables from this process, and so from all its children, and replaces the
// configuration directory, which holds contexts and logins. Suite.Run calls it; any other package
// whose tests start the binary or read the environment calls it in TestMain.
func Isolated(do func() int) int {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AGENTOS_") && !testVariable.MatchString(name) {
			_ = os.Unsetenv(name)
		}
	}
	config, err := os.MkdirTemp("", "agentos-config-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(config)
	if user, err := os.UserConfigDir(); err == nil {
		for _, tool := range []string{"go", "git"} { // they keep their settings, such as GOPROXY
			_ = os.Symlink(filepath.Join(user, tool), filepath.Join(config, tool))
		}
	}
	_ = os.Setenv("XDG_CONFIG_HOME", config)
	return do()
}
