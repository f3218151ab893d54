package monitoring_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

var lasts = regexp.MustCompile(`(?m)^( +)for: .*`)

// replaced returns a file of the project with other texts, each of which must be in it.
func replaced(t *testing.T, name string, pairs ...string) string {
	t.Helper()
	text := file(t, name)
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("%s has no %q", name, pairs[i])
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// program starts a program that serves HTTP at a port of its own, and waits until it is ready. argv has the address where it says ADDR.
func program(t *testing.T, dir string, argv ...string) *harness.Client {
	t.Helper()
	harness.Needs(t, argv[0])
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	for i := range argv {
		argv[i] = strings.ReplaceAll(argv[i], "ADDR", addr)
	}
	p := starter.Launch(t, dir, nil, argv)
	c := harness.NewClient("http://"+addr, "")
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		a, err := c.Try(t.Context(), "GET", "/-/ready", nil)
		return err == nil && a.Status == 200
	}) {
		t.Fatalf("%s isn't ready:\n%s", argv[0], p.Output())
	}
	return c
}

// newAlertmanager starts an Alertmanager with the project's configuration, which sends to a mail server at once.
func newAlertmanager(t *testing.T, mails *mailServer, secure bool) (c *harness.Client, config string) {
	t.Helper()
	dir := t.TempDir()
	config = write(t, filepath.Join(dir, "alertmanager.yaml"), replaced(t, "monitoring/alertmanager.yaml",
		"127.0.0.1:25", mails.addr, "smtp_require_tls: true", fmt.Sprint("smtp_require_tls: ", secure), "group_wait: 15s", "group_wait: 1s\n  group_interval: 1s"))
	return program(t, dir, "prometheus-alertmanager", "--config.file", config, "--storage.path", dir, "--web.listen-address", "ADDR", "--cluster.listen-address="), config
}

// newPrometheus starts a Prometheus with the project's configuration and rules, which scrapes the admin listeners of nodes every second.
// With atOnce, alerts fire at once instead of lasting as long as the rules say.
func newPrometheus(t *testing.T, nodes []string, alertmanager string, atOnce bool) *harness.Client {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "rules"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"rules/alerts.yaml", "rules/recording.yaml"} {
		text := file(t, "monitoring/"+name)
		if atOnce {
			text = lasts.ReplaceAllString(text, "${1}for: 1s")
		}
		write(t, filepath.Join(dir, name), text)
	}
	var targets []string
	for _, url := range nodes {
		targets = append(targets, strings.TrimPrefix(url, "http://"))
	}
	config := write(t, filepath.Join(dir, "prometheus.yaml"), replaced(t, "monitoring/prometheus.yaml",
		"127.0.0.1:8424", strings.Join(targets, `", "`), "127.0.0.1:9093", alertmanager, "15s", "1s"))
	return program(t, dir, "prometheus", "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", "ADDR")
}
