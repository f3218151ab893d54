package signin_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// machine is somebody's shell, with its own home directory.
type machine struct {
	t   *testing.T
	dir string
	env []string
	// user signs in when a command opens the browser.
	user person
}

// machine returns a machine with an empty home directory.
func (w *world) machine(t *testing.T) *machine {
	m := &machine{t: t, dir: t.TempDir()}
	bin := t.TempDir()
	must(t, os.Symlink(suite.Binary(t), filepath.Join(bin, "agentos")))

	// The test opens the address itself, which login also prints.
	must(t, os.WriteFile(filepath.Join(bin, "xdg-open"), []byte("#!/bin/sh\n"), 0o700))

	m.env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + m.dir, "XDG_CONFIG_HOME=", "SSL_CERT_FILE=" + w.ca.CertFile,
	}
	return m
}

// usedBy returns the same machine for a subtest, with a person at its keyboard.
func (m *machine) usedBy(t *testing.T, user person) *machine {
	return &machine{t: t, dir: m.dir, env: m.env, user: user}
}

func (m *machine) write(name, text string) { write(m.t, filepath.Join(m.dir, name), text) }

func (m *machine) read(name string) string { return read(m.t, filepath.Join(m.dir, name)) }

func (m *machine) start(command string) *harness.Process {
	return starter.Launch(m.t, m.dir, m.env, []string{"sh", "-c", "exec " + command})
}

// try runs a command, and returns its exit code and output.
func (m *machine) try(command string) (int, string) {
	m.t.Helper()
	p := m.start(command)

	if strings.HasPrefix(command, "agentos login") {
		b := openBrowser(m.t)
		defer b.close()

		b.goTo(m.await(p, `visit (\S+)\n`))
		b.signIn(m.user)
		b.shows("You can close this page")
	}

	code := p.Wait(m.t, soon)
	return code, p.Output()
}

// sh runs a command that must succeed, and returns its output.
func (m *machine) sh(command string) string {
	m.t.Helper()
	code, output := m.try(command)
	if code != 0 {
		m.t.Fatalf("%s: got the exit code %d, want 0\n%s", command, code, output)
	}
	return output
}

// follow runs commands that must succeed, and returns their outputs.
func (m *machine) follow(commands []string) (outputs []string) {
	m.t.Helper()
	for _, command := range commands {
		outputs = append(outputs, m.sh(command))
	}
	return outputs
}

// eventually repeats a command that needs nodes which are still starting or connecting.
func (m *machine) eventually(command string) {
	m.t.Helper()
	succeeds := func() bool {
		code, _ := m.try(command)
		return code == 0
	}
	if !harness.Poll(soon, time.Second, succeeds) {
		m.sh(command)
	}
}

// signedOut fails the test unless each command fails for lack of a credential.
func (m *machine) signedOut(commands ...string) {
	m.t.Helper()
	for _, command := range commands {
		if code, output := m.try(command); code != 3 || !strings.Contains(output, "agentos login") {
			m.t.Errorf("%s: got the exit code %d, want 3 and the advice to sign in\n%s", command, code, output)
		}
	}
}

// await returns the first group of pattern once a command's output matches.
func (m *machine) await(p *harness.Process, pattern string) string {
	m.t.Helper()
	wanted := regexp.MustCompile(pattern)
	if !harness.Poll(soon, 50*time.Millisecond, func() bool { return wanted.MatchString(p.Output()) }) {
		m.t.Fatalf("got %q, want %s", p.Output(), pattern)
	}
	return wanted.FindStringSubmatch(p.Output())[1]
}

// tokens are those of a saved login.
type tokens struct {
	ID      string `json:"token"`
	Refresh string `json:"refresh_token"`
}

// saved returns the tokens of the login at a URL.
func (m *machine) saved(url string) tokens {
	var all map[string]struct{ Session tokens }
	must(m.t, json.Unmarshal([]byte(m.read(".config/agentos/logins.json")), &all))
	return all[url].Session
}
