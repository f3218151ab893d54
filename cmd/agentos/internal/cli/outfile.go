package cli

import (
	"fmt"
	"os"

	"github.com/nexixai/agentos/cmd/agentos/internal/outfile"
)

// OutFile is the file that --out names.
type OutFile = outfile.File

// OpenOut opens the file that --out names, or returns nil for "".
func OpenOut(name string) (*OutFile, error) {
	if name == "" {
		return nil, nil
	}
	info, err := os.Stat(name)
	if os.IsPathSeparator(name[len(name)-1]) || err == nil && info.IsDir() {
		return nil, UsageError("the output must be a file, but %s is a directory", name)
	}
	return outfile.Open(name)
}

// OpenNewOut is OpenOut for a new secret: it refuses to replace a file, which may contain another secret.
func OpenNewOut(name string) (*OutFile, error) {
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		return nil, Fail(ExitConflict, fmt.Errorf("refusing to overwrite %s: the file may contain a key",
			name), "specify a new file")
	}
	return OpenOut(name)
}
