package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/node"
)

// defaultStateDir is the state directory of a deployment in the working directory.
const defaultStateDir = ".agentos"

// Options select a deployment and define its shape if it is created now.
type Options struct {
	// StateDir is the deployment's state directory; "" means .agentos in the working directory.
	StateDir string
	// ReportDir is the directory for reports; "" means reports beside StateDir. It must not be within StateDir.
	ReportDir string
	// Binary is the agentos binary to run the nodes with; "" means the running one.
	Binary string
	// Program is the first word of the commands that are suggested to the user; "" means agentos.
	Program string
	// Env holds variables to pass to the nodes where the environment doesn't set them.
	Env map[string]string
	// Ending allows opening a deployment whose plan is damaged or missing. Such a Fleet may be used for Nuke only.
	Ending bool
	// Build describes this binary.
	Build node.Build
	// Progress receives the events of an action in order, from one goroutine at a time; nil discards them.
	Progress func(Event)

	// Mode, BasePort, Nodes and Orgs define a new deployment; zero values mean demo, DefaultBasePort, 3 and 2. Nodes is
	// for the first organisation; every other has one node. For an existing deployment they must be zero or match it.
	Mode     node.Mode
	BasePort int
	Nodes    int
	Orgs     int
	// FreshMode and FreshBasePort replace a zero Mode and BasePort, but only if the deployment is created now.
	FreshMode     node.Mode
	FreshBasePort int
}

// Fleet is a deployment. Its methods must not be called concurrently.
type Fleet struct {
	o     Options
	http  http.Client      // for requests to the nodes
	plan  *plan            // nil if there is none yet
	saved bool             // the plan is on disk
	logAt map[string]int64 // size of each node's log when the action began
	// unreadable is the reason why the plan can't be read; plan then names no nodes.
	unreadable error
}

// RefusedError reports a request that can't be carried out; nothing was changed.
type RefusedError struct {
	Reason string
	Hint   string // what to do instead
}

// Error implements error.
func (e *RefusedError) Error() string { return e.Reason }

// Open reads the deployment in the state directory. It also succeeds if there is none yet.
func Open(o Options) (*Fleet, error) {
	var err error
	if o.StateDir == "" {
		o.StateDir = defaultStateDir
	}
	if o.StateDir, err = filepath.Abs(o.StateDir); err != nil {
		return nil, err
	}
	if o.ReportDir == "" {
		o.ReportDir = filepath.Join(filepath.Dir(o.StateDir), "reports")
	}
	if o.ReportDir, err = filepath.Abs(o.ReportDir); err != nil {
		return nil, err
	}
	if o.ReportDir == o.StateDir || strings.HasPrefix(o.ReportDir, o.StateDir+string(filepath.Separator)) {
		return nil, &RefusedError{"the report directory must be outside the state directory, which nuke --hard removes", "set --report-dir to a directory outside " + o.StateDir}
	}
	if o.Binary == "" {
		if o.Binary, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	if o.Progress == nil {
		o.Progress = func(Event) {}
	}
	f := &Fleet{o: o, http: newHTTP()}
	f.plan, err = readPlan(o.StateDir)
	if _, statErr := os.Stat(f.path(nodesName)); o.Ending && err == nil && f.plan == nil && statErr == nil {
		err = fmt.Errorf("%s is missing", f.path(planName))
	}
	if err != nil && !o.Ending {
		return nil, err
	}
	if err != nil {
		f.plan, f.unreadable = &plan{}, err
	}
	f.saved = f.plan != nil
	return f, nil
}

// Exists reports whether there is a deployment on disk.
func (f *Fleet) Exists() bool { return f.saved }

// Kept lists the values of FreshMode and FreshBasePort that don't apply, because the deployment exists with others.
func (f *Fleet) Kept() (kept []string) {
	if !f.saved {
		return nil
	}
	if port := f.o.FreshBasePort; port != 0 && f.o.BasePort == 0 && port != f.plan.BasePort {
		kept = append(kept, fmt.Sprintf("base port %d, not %d", f.plan.BasePort, port))
	}
	if mode := f.o.FreshMode; mode != "" && f.o.Mode == "" && mode != f.plan.Mode {
		kept = append(kept, fmt.Sprintf("mode %s, not %s", f.plan.Mode, mode))
	}
	return kept
}

// BasePort returns the deployment's first port; 0 if there is no deployment, or its plan can't be read.
func (f *Fleet) BasePort() int {
	if f.plan == nil {
		return 0
	}
	return f.plan.BasePort
}

// StateDir returns the absolute path of the state directory.
func (f *Fleet) StateDir() string { return f.o.StateDir }

// lock locks the deployment for one action; the lock is released at the latest when the process ends. release removes the
// state directory if no deployment was created in it.
func (f *Fleet) lock() (release func(), err error) {
	unusable := func(err error) error {
		return &FailedError{Phase: "preflight", Check: "state directory", Err: err, Next: "agentos up --state-dir DIR, " +
			"with a writable directory"}
	}
	if err := durable.MkdirAll(f.o.StateDir, 0o700); err != nil {
		return nil, unusable(err)
	}
	file, err := os.OpenFile(f.path(lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, unusable(err)
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		file.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, &RefusedError{"another agentos command is changing the deployment in " + f.o.StateDir, "wait for it to finish, then retry"}
		}
		return nil, err
	}
	return func() {
		if !f.saved {
			_ = os.Remove(f.path(lockName))
			_ = os.Remove(f.o.StateDir) // only if it's empty
		}
		file.Close()
	}, nil
}

// exists returns ErrNoDeployment if there is none.
func (f *Fleet) exists() error {
	if f.plan == nil {
		return fmt.Errorf("%w in %s", ErrNoDeployment, f.o.StateDir)
	}
	return nil
}

// program returns the first word of the commands that are suggested to the user.
func (f *Fleet) program() string { return Quote(cmp.Or(f.o.Program, "agentos")) }

// command returns a command for this deployment: it names the state directory unless that is the default one.
func (f *Fleet) command(text string) string {
	command := f.program() + " " + text
	if dir, err := filepath.Abs(defaultStateDir); err == nil && f.o.StateDir == dir {
		return command
	}
	return command + " --state-dir " + Quote(f.o.StateDir)
}

// Quote quotes a word for a shell, if necessary.
func Quote(word string) string {
	if word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/=@,+") == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
