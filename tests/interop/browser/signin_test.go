package browser_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// signInDeployment is a deployment with an issuer that knows ann, of the staff.
func signInDeployment(t *testing.T) (*harness.Deployment, *issuer.Issuer) {
	t.Helper()
	harness.Needs(t, "chromium")
	d := harness.Up(t, suite.Binary(t), "XDG_CONFIG_HOME="+t.TempDir())
	i := issuer.Start(t)
	i.People["ann"] = map[string]any{"groups": []string{"staff"}, "name": "Ann"}
	file := filepath.Join(t.TempDir(), "issuer.yaml")
	text := "url: " + i.URL + "\naudiences: [agentos]\nlogin: {client_id: agentos, console_url: \"" + d.Node().APIURL + "\"}\n" +
		"rules: [{name: staff, claims: {groups: [staff]}, tenant_id: tnt_demo, roles: [tenant_user]}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := d.CLI(t, "issuers", "put", "work", "--file", file); out.Code != 0 {
		t.Fatal(out.Stderr)
	}
	return d, i
}

// TestLogin signs in for the command line in a browser, as people do.
//
// Requirements: T1.
func TestLogin(t *testing.T) {
	d, i := signInDeployment(t)
	argv := d.Argv("login", "--no-browser")
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = d.Dir, append(os.Environ(), d.Env...)
	said, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(said).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	_, address, _ := strings.Cut(strings.TrimSpace(line), "open ")
	if !strings.HasPrefix(address, i.URL+"/authorize?") {
		t.Fatalf("the command says %q", line)
	}
	b := open(t)
	b.goTo(address)
	b.click(`button[value="ann"]`)
	b.shows("You can close this page")
	rest, _ := io.ReadAll(said)
	if err := cmd.Wait(); err != nil || !strings.Contains(out.String(), "work.ann") {
		t.Fatalf("%v\n%s%s", err, out.String(), rest)
	}
	if out := d.CLI(t, "whoami"); !strings.Contains(out.Stdout, "work, rule staff") {
		t.Errorf("%s%s", out.Stdout, out.Stderr)
	}
}

// TestConsole_SignIn signs in at the console with an issuer. The session outlives its token, which is renewed, and ends with the issuer.
//
// Requirements: T1, O7.
func TestConsole_SignIn(t *testing.T) {
	d, i := signInDeployment(t)
	i.Life = 25 * time.Second // so short that each page renews it
	base := d.Node().APIURL
	b := open(t)
	b.goTo(base + "/console/sign-in?next=/console/files")
	b.click(`a[href*="/sign-in/with/work"]`)
	b.await(`document.querySelector('button[value="ann"]') !== null`)
	b.click(`button[value="ann"]`)
	b.await(`location.pathname === "/console/files" && document.querySelector("main") !== null`)
	renewed := i.Asked("/token")
	b.goTo(base + "/console/runs")
	b.await(`location.pathname === "/console/runs" && document.querySelector("main") !== null`)
	if i.Asked("/token") == renewed {
		t.Error("the token isn't renewed")
	}
	if out := d.CLI(t, "issuers", "delete", "work", "--as", "platform_admin"); out.Code != 0 {
		t.Fatal(out.Stderr)
	}
	b.goTo(base + "/console/files")
	b.await(`location.pathname === "/console/sign-in"`)
}
