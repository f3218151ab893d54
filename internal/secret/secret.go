// Package secret reads keys, passwords and tokens from where a platform delivers them. Every setting and flag that names a secret's file takes
// the same forms:
//
//	PATH, file:PATH    a file
//	credential:NAME    a file in $CREDENTIALS_DIRECTORY, where systemd puts credentials
//	command:COMMAND    what a shell command prints
package secret

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
)

// patience is how long a command may take.
var patience = 30 * time.Second

const (
	// most is how much a command may print, in bytes.
	most = 1 << 20
	// directory is the environment variable that names the directory of credentials.
	directory = "CREDENTIALS_DIRECTORY"
)

// Source is where a secret comes from. It contains no secret itself.
type Source struct {
	// Path is the file; "" for a command.
	Path    string
	command string
}

// Parse returns the source that the text of a setting names.
func Parse(text string) (Source, error) {
	kind, rest, found := strings.Cut(text, ":")
	switch {
	case found && kind == "file":
		return Source{Path: rest}, nil
	case found && kind == "command":
		return Source{command: rest}, nil
	case !found || kind != "credential":
		return Source{Path: text}, nil
	case rest == "" || rest != filepath.Base(rest) || rest == "." || rest == "..":
		return Source{}, fmt.Errorf("invalid credential name %q", rest)
	}
	dir := os.Getenv(directory)
	if dir == "" {
		return Source{}, fmt.Errorf("failed to read the systemd credential %s: the environment variable %s is not set",
			text, directory)
	}
	return Source{Path: filepath.Join(dir, rest)}, nil
}

// Command returns the source that is the output of a shell command.
func Command(command string) Source { return Source{command: command} }

// String returns a description for logs. It leaves out a command, which may contain a password.
func (s Source) String() string {
	if s.command != "" {
		return "a command"
	}
	return s.Path
}

// Exposed returns an error that says why everybody on the machine can read the file. Groups are the owner's choice: Kubernetes lends secrets to
// a pod by one.
func (s Source) Exposed() error {
	if s.Path == "" {
		return nil
	}
	file, err := os.Stat(s.Path)
	if err != nil || !file.Mode().IsRegular() || file.Mode().Perm()&0o004 == 0 {
		return nil
	}
	at, err := filepath.EvalSymlinks(s.Path)
	if err != nil {
		return nil
	}
	for dir := filepath.Dir(at); ; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil || info.Mode().Perm()&0o001 == 0 {
			return nil // nobody else gets as far as the file
		}
		if dir == filepath.Dir(dir) {
			return fmt.Errorf("%s is world-readable (%v); restrict it with chmod o-r", s.Path, file.Mode().Perm())
		}
	}
}

// Bytes returns the text as it is. It reads a file by opening it once, so that a file which is replaced meanwhile gives the old or the new secret.
func (s Source) Bytes(ctx context.Context) ([]byte, error) {
	if s.Path != "" {
		f, err := os.Open(s.Path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return s.limited(f)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", s.command)
	cmd.WaitDelay = time.Second
	if !terminal() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	// What the shell has started may live on, and hold the pipe open.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(cmd.WaitDelay, func() { _ = out.Close() }) })()
	text, err := s.limited(out)
	if err != nil {
		cancel()
	}
	if ended := cmd.Wait(); err == nil {
		err = ended
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("timed out after %v", patience)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to run the command that provides the secret: %w", err)
	}
	return text, nil
}

// terminal reports whether a command may ask somebody for a password. It could not from a process group of its own.
func terminal() bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	_ = tty.Close()
	return true
}

func (s Source) limited(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, most+1))
	if err == nil && len(text) > most {
		err = fmt.Errorf("%s is too large to be a key or certificate", s)
	}
	return text, err
}

// Read returns the text of a secret such as a private key, decoded like that of every file (textfile.Read). It blocks for up to 30 seconds.
func (s Source) Read() ([]byte, error) {
	text, err := s.Bytes(context.Background())
	if err != nil {
		return nil, err
	}
	return textfile.Text(s.String(), text)
}

// ReadKey returns the key, token or password that is all that the setting's source contains. It blocks for up to 30 seconds.
func ReadKey(text string) (string, error) {
	s, err := Parse(text)
	if err != nil {
		return "", err
	}
	raw, err := s.Bytes(context.Background())
	if err != nil {
		return "", err
	}
	return textfile.Key(s.String(), raw)
}
