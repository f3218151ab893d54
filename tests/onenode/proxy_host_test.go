package onenode_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A card and the link to an approval name the host that a trusted proxy reports, and no other sender's.
func TestForwardedHost(t *testing.T) {
	t.Parallel()
	const public = "agents.acme.example"
	headers := []string{"X-Forwarded-Host", public, "X-Forwarded-Proto", "https"}

	for proxies, trusted := range map[string]bool{"127.0.0.1": true, "10.1.0.0/16": false} {
		c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--trusted-proxies="+proxies)
		tn := harness.NewTenant(t, c.Admin(t, 0), nil)
		tn.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
		putRefund(t, tn, 201, "")
		tn.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"a2a":"tenant","tool_ids":["tool.refund"]}}`))

		want := strings.Replace(c.Nodes[0].URL(), "http:", "https:", 1)
		if trusted {
			want = "https://" + public
		}

		card := tn.Want(t, 200, "GET", "/a2a/agt_desk/.well-known/agent-card.json", nil, headers...)
		wantText(t, string(card.Body), want+"/a2a/agt_desk")
		wantText(t, strings.Join(card.Header.Values("Vary"), ", "), "X-Forwarded-Host")

		chat := harness.JSON(`{"model":"agent/agt_desk","messages":[{"role":"user","content":%q}]}`, refund500)
		wantText(t, string(tn.Do(t, "POST", "/v1/chat/completions", chat, headers...).Body), want+"/console/")
	}
}

// plainProxyConfig returns a configuration of the guide without TLS, for one node. It omits the line that
// overwrites X-Forwarded-Host, as the guide of Preview 7 does.
func plainProxyConfig(t *testing.T, language, node string) string {
	t.Helper()
	guide, err := os.ReadFile("../../docs/how-to/reverse-proxy.md")
	if err != nil {
		t.Fatal(err)
	}

	_, config, _ := strings.Cut(string(guide), "```"+language+"\n")
	config, _, _ = strings.Cut(config, "```")

	omitted := `(?m)^.*(X-Forwarded-Host|ssl_|[bc]\.acme\.internal).*\n| ssl (crt|verify).*| sni .*`
	config = regexp.MustCompile(omitted).ReplaceAllString(config, "")
	return strings.NewReplacer("a.acme.internal:8420", node, "443 ssl", "8080", "https://agentos", "http://agentos").Replace(config)
}

// A client's X-Forwarded-Host changes nothing, although a trusted proxy passes it on.
func TestForwardedHost_FromClient(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "haproxy", "nginx")
	if !harness.InNamespace(t, suite.Binary(t), 2*time.Minute) {
		return
	}

	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--trusted-proxies=127.0.0.1")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"a2a":"tenant"}}`))
	node := strings.TrimPrefix(c.Nodes[0].URL(), "http://")

	dir := t.TempDir()
	start := func(program, config string, args ...string) {
		file := filepath.Join(dir, program+".conf")
		if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}

		path, _ := exec.LookPath(program) // Needs has found it
		starter.Launch(t, dir, nil, append(append([]string{"env", "-i", path}, args...), file))
	}
	start("haproxy", plainProxyConfig(t, "haproxy", node), "-db", "-n", "100", "-f")

	nginx := "daemon off;\nmaster_process off;\nuser root;\npid nginx.pid;\nevents {}\nhttp {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		nginx += kind + "_temp_path " + kind + ";\n"
	}
	start("nginx", nginx+plainProxyConfig(t, "nginx", node)+"}\n", "-p", dir, "-e", "stderr", "-c")

	for _, proxy := range []string{"127.0.0.1:443", "127.0.0.1:8080"} {
		client := harness.NewClient("http://"+proxy, tn.Key)
		t.Cleanup(client.Close)
		if err := client.AwaitReady(soon); err != nil {
			t.Fatal(err)
		}

		card := client.Want(t, 200, "GET", "/a2a/agt_desk/.well-known/agent-card.json", nil, "X-Forwarded-Host", "other.example")
		wantText(t, string(card.Body), "://"+proxy+"/a2a/agt_desk")
	}
}
