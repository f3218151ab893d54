package onenode_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// trustIssuer lets the people of an issuer in, and returns a file with it.
func trustIssuer(t *testing.T, d *harness.Deployment, i *issuer.Issuer, more string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "issuer.yaml")
	text := "url: " + i.URL + "\naudiences: [agentos]\n" + more + `rules:
  - {name: admins, claims: {groups: [admins]}, tenant_id: tnt_demo, roles: [tenant_admin]}
  - {name: staff, claims: {groups: [staff]}, tenant_id: tnt_demo, roles: [tenant_user]}
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := d.CLI(t, "issuers", "put", "work", "--file", file); out.Code != 0 {
		t.Fatalf("exit code %d\n%s", out.Code, out.Stderr)
	}
}

// TestSignIn_RotatedAndDown is what an operator tries first: the issuer rotates its keys and then goes away. Valid tokens keep working, also
// while somebody floods the node with tokens of unknown keys, for which the issuer is asked once a minute.
//
// Requirements: T1.
func TestSignIn_RotatedAndDown(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	i := issuer.Start(t)
	trustIssuer(t, d, i, "")
	staff := map[string]any{"groups": []string{"staff"}}
	old := i.Token(staff)
	works := func(token string) {
		t.Helper()
		d.Client(token).Want(t, 200, "GET", "/v1/runs", nil)
	}
	works(old)
	d.Client(old).Want(t, 403, "GET", "/v1/usage", nil)
	d.Client(i.Token(nil)).Want(t, 403, "GET", "/v1/runs", nil)

	i.Rotate(true)
	asked := i.Asked("/keys")
	unknown := i.Token(staff)
	var flood sync.WaitGroup
	for range 8 {
		flood.Go(func() {
			for range 40 {
				_, _ = d.Client(unknown).Try(t.Context(), "GET", "/v1/runs", nil)
			}
		})
	}
	for range 40 {
		works(old)
	}
	flood.Wait()
	if n := i.Asked("/keys") - asked; n > 1 {
		t.Errorf("a flood of unknown keys made %d requests", n)
	}
	i.Down(true)
	works(old)

	out := d.CLI(t, "issuers", "get", "work")
	if !strings.Contains(out.Stdout, "tenant_admin") {
		t.Errorf("%s%s", out.Stdout, out.Stderr)
	}
	if out = d.CLI(t, "issuers", "delete", "work"); out.Code != 0 {
		t.Error(out.Stderr)
	}
	if a := d.Client(old).Do(t, "GET", "/v1/runs", nil); a.Status != 401 && a.Status != 429 {
		t.Errorf("without its issuer a token gets %d", a.Status)
	}
}

// TestSignIn_CommandLine signs in on another device. Every later command then acts in that person's name, with a token that is renewed again and
// again, until the person signs out.
//
// Requirements: T1.
func TestSignIn_CommandLine(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	d := harness.Up(t, suite.Binary(t), "XDG_CONFIG_HOME="+home)
	i := issuer.Start(t)
	i.Life = 20 * time.Second // so short that each command renews it
	i.People["ann"] = map[string]any{"groups": []string{"staff"}, "name": "Ann"}
	trustIssuer(t, d, i, "login: {client_id: agentos}\n")
	approved := make(chan struct{})
	go func() {
		defer close(approved)
		for i.Approve("ann") == 0 && t.Context().Err() == nil {
			runtime.Gosched()
		}
	}()
	out := d.CLI(t, "login", "--device")
	if out.Code != 0 || !strings.Contains(out.Stdout, "work.ann") {
		t.Fatalf("exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	<-approved
	file, err := os.Stat(filepath.Join(home, "agentos", "logins.json"))
	if err != nil || file.Mode().Perm() != 0o600 {
		t.Errorf("the sign-in is kept with %v, %v", file, err)
	}
	for range 3 {
		if out = d.CLI(t, "runs", "create", "--agent", "agt_sample_echo_v1", "--text", "x", "--output", "json"); out.Code != 0 {
			t.Errorf("exit code %d\n%s", out.Code, out.Stderr)
		}
	}
	if out = d.CLI(t, "keys", "list"); out.Code != 4 {
		t.Errorf("somebody of the staff lists keys: exit code %d", out.Code)
	}
	if out = d.CLI(t, "keys", "list", "--as", "platform_admin"); out.Code != 0 {
		t.Errorf("--as: exit code %d\n%s", out.Code, out.Stderr)
	}
	i.Rotate(false)
	if out = d.CLI(t, "runs", "list"); out.Code != 4 || !strings.Contains(out.Stderr, "agentos login") {
		t.Errorf("after the issuer has changed its keys: exit code %d\n%s", out.Code, out.Stderr)
	}
	if out = d.CLI(t, "logout"); out.Code != 0 {
		t.Error(out.Stderr)
	}
	if out = d.CLI(t, "whoami"); out.Code != 0 || strings.Contains(out.Stdout, "work.ann") {
		t.Errorf("after signing out:\n%s%s", out.Stdout, out.Stderr)
	}
}
