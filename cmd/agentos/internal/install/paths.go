package install

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/node"
)

// readSettings returns the settings in the node's file. A relative path becomes one below the file's
// directory, so that its meaning doesn't depend on where a command or the node runs.
func (s *session) readSettings() (machine.Settings, error) {
	all, err := s.m.Settings()
	if err != nil {
		return nil, err
	}

	dataDir := machine.Settings{"data-dir": s.m.DefaultDataDir()}
	isMember := s.m.Has(clusterIDFile) || s.holdsCluster(all.Over(dataDir)["data-dir"])

	for name, value := range all {
		path := relativePath(name, value)
		switch {
		case path == "":
		case isMember:
			all[name] = s.pathInUse(name, path)
		case strings.HasPrefix(path, "~") || strings.HasPrefix(path, "$"):
			return nil, fmt.Errorf("%s sets %s to %s, which no shell expands; it must be the full path", s.m.Config, node.Key(name), value)
		default:
			all[name] = s.m.Path(path)
		}
	}
	return all, nil
}

// relativePath returns the path in a setting's value, or "" if there is none or it is absolute.
func relativePath(setting, value string) string {
	if setting != "data-dir" {
		isProgram := strings.HasPrefix(value, "command:") || strings.HasPrefix(value, "credential:")
		if !strings.HasSuffix(setting, "-file") || isProgram {
			return ""
		}
		value = strings.TrimPrefix(value, "file:")
	}

	if filepath.IsAbs(value) {
		return ""
	}
	return value
}

// pathInUse returns what a member's relative path stands for. The node opens it in its own working
// directory, so the path stays as it is unless the data or the file is found.
func (s *session) pathInUse(setting, path string) string {
	inUse := exists
	if setting == "data-dir" {
		inUse = s.holdsCluster
	}

	if here, err := filepath.Abs(path); err == nil && inUse(here) {
		return here
	}
	if inUse(s.m.Path(path)) {
		return s.m.Path(path)
	}
	return path
}

func (s *session) holdsCluster(dataDir string) bool {
	who, _ := s.m.Identity(dataDir) // the commands report an unreadable directory when they use it
	return who.ClusterID != ""
}
