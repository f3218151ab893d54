package browser_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// frontDoor is where nginx listens. The test has a network namespace of its own.
const frontDoor = "127.0.0.1:8080"

// startNginx starts nginx with its default buffers and the configuration in
// docs/how-to/reverse-proxy.md, without TLS.
func startNginx(t *testing.T, nodes []harness.AccessNode) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/how-to/reverse-proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	_, config, _ := strings.Cut(string(page), "```nginx\n")
	config, _, _ = strings.Cut(config, "```")
	config = regexp.MustCompile(`(?m)^ *(proxy_)?ssl_.*\n`).ReplaceAllString(config, "")
	config = strings.NewReplacer("443 ssl", frontDoor, "https://agentos", "http://agentos").Replace(config)
	for i, n := range nodes {
		config = strings.Replace(config, fmt.Sprintf("%c.acme.internal:8420", 'a'+i), strings.TrimPrefix(n.APIURL, "http://"), 1)
	}
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		config += kind + "_temp_path " + kind + ";\n"
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "nginx.conf")
	config = "daemon off;\nmaster_process off;\nuser root;\npid nginx.pid;\nevents {}\nhttp {\naccess_log off;\n" + config + "}\n"
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	path, _ := exec.LookPath("nginx")
	p := new(harness.Starter).Launch(t, dir, nil, []string{"env", "-i", path, "-p", dir, "-e", "stderr", "-c", file})
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		resp, err := http.Get("http://" + frontDoor + "/readyz")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}) {
		t.Fatalf("nginx doesn't serve:\n%s", p.Output())
	}
}

// TestConsole_BehindNginx signs in with 200 groups through nginx, which spreads the requests over
// three nodes. Each page renews the token, with a refresh token that counts only once.
//
// Requirements: T1, O7.
func TestConsole_BehindNginx(t *testing.T) {
	harness.Needs(t, "chromium", "nginx")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	d := harness.NewDeployment(t, suite.Binary(t), "AGENTOS_TRUSTED_PROXIES=127.0.0.1")
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)
	startNginx(t, d.Access.Organizations[0].Nodes)
	i := issuer.Start(t)
	groups := []string{"staff"}
	for range 200 {
		groups = append(groups, rand.Text()+"-0000-0000") // as long as a UUID
	}
	i.People["ann"], i.Life = map[string]any{"groups": groups}, 100*time.Second
	base := "http://" + frontDoor
	d.Admin(t).Want(t, 201, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":["agentos"],
		"login":{"client_id":"agentos","console_url":%q},
		"rules":[{"name":"staff","claims":{"groups":["staff"]},"tenant_id":"tnt_demo","roles":["tenant_user"]}]}}`, i.URL, base))
	for _, n := range d.Access.Organizations[0].Nodes {
		c := harness.NewClient(n.APIURL, i.Token(i.People["ann"]))
		if !harness.Poll(soon, 50*time.Millisecond, func() bool { return c.Do(t, "GET", "/v1/runs", nil).Status == 200 }) {
			t.Fatalf("%s doesn't know the issuer", n.StackID)
		}
		c.Close()
	}

	harness.MountMemory(t, "/mnt", "256m") // the browser's socket needs a short path
	t.Setenv("TMPDIR", "/mnt")
	b := open(t)
	b.goTo(base + "/console/sign-in?next=/console/files")
	b.click(`a[href*="/sign-in/with/work"]`)
	b.await(`document.querySelector('button[value="ann"]') !== null`)
	b.click(`button[value="ann"]`)
	b.await(`location.pathname === "/console/files" && document.querySelector("main") !== null`)
	before := i.Asked("/token")
	for _, path := range []string{"/console/agents", "/console/files", "/console/tools", "/console/files"} {
		b.goTo(base + path)
		b.await(fmt.Sprintf(`location.pathname === %q && document.querySelector("main") !== null`, path))
	}
	if i.Asked("/token") == before || i.Refused() > 0 {
		t.Errorf("%d renewals, and the issuer has refused %d", i.Asked("/token")-before, i.Refused())
	}
}
