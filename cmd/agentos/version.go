package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/registry"
)

// Set by the linker, see the Makefile.
var (
	// version names the release that this source becomes. Raise it after each release (docs/releasing.md).
	version   = "1.02.0-preview.11"
	gitSHA    = ""
	timestamp = ""
	// storeVersion is the highest store version that this binary supports, if that isn't the code's own: upgrade tests set it to
	// build binaries that stand for other releases.
	storeVersion = ""
)

func versionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Show the version of this binary",
		Long:    "Show the version of this binary, and the highest store version that it supports.",
		Example: "  agentos version --output json",
		Args:    cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			b := a.Build
			highest, err := stampedStoreVersion()
			if err != nil {
				return err
			}
			highest = cmp.Or(highest, registry.StoreVersion)
			if a.Output == "json" {
				return a.PrintJSON(struct {
					node.Build
					StoreVersion int `json:"store_version"`
				}{b, highest})
			}
			sha := cmp.Or(b.GitSHA, "unknown")
			_, err = fmt.Fprintf(a.Out, "agentos %s (%s, %s), store version %d\n", b.Version, sha, platform(), highest)
			return err
		},
	}
}

// build returns the build information set by the linker, or else that recorded by Go.
func build() node.Build {
	b := node.Build{Version: version, GitSHA: gitSHA, Timestamp: timestamp}
	if info, ok := debug.ReadBuildInfo(); ok && gitSHA == "" {
		return recorded(b, info)
	}
	return b
}

// recorded completes b by what Go has recorded: the commit if the program was built in the repository, and the module's version if it was
// built by "go install".
func recorded(b node.Build, info *debug.BuildInfo) node.Build {
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.GitSHA = s.Value
		case "vcs.time":
			b.Timestamp = s.Value
		}
	}
	if v := info.Main.Version; b.GitSHA == "" && v != "" && v != "(devel)" {
		b.Version = strings.TrimPrefix(v, "v")
		if parts := strings.Split(v, "-"); len(parts) >= 3 { // a commit without a version: v0.0.0-TIME-COMMIT
			b.GitSHA = parts[len(parts)-1]
		}
	}
	return b
}

// stampedStoreVersion returns the store version set by the linker; 0 means the code's own.
func stampedStoreVersion() (int, error) {
	if storeVersion == "" {
		return 0, nil
	}
	v, err := strconv.Atoi(storeVersion)
	if err != nil || v < 1 {
		return 0, fmt.Errorf("this binary was built with an invalid store version %q", storeVersion)
	}
	return v, nil
}

func platform() string {
	return strings.Join([]string{runtime.GOOS, runtime.GOARCH, runtime.Version()}, " ")
}
