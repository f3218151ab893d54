package monitoring_test

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

var link = regexp.MustCompile(`href="([^"]+)"`)

// TestAlertMail stops a node: a mail arrives, its link opens the runbook at a node that is up, and when the node is back, a mail says so.
//
// Requirements: M3, Q4.
func TestAlertMail(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "prometheus", "prometheus-alertmanager")
	c := harness.NewCluster(t, suite.Build.Binary(t), &starter, 3)
	mails := newMailServer(t)
	alertmanager, _ := newAlertmanager(t, mails, false)
	stopped := c.Nodes[1]
	newPrometheus(t, []string{c.Nodes[0].AdminURL(), stopped.AdminURL(), c.Nodes[2].AdminURL()}, strings.TrimPrefix(alertmanager.Base, "http://"), !form.Long())

	stopped.Signal(t, syscall.SIGTERM)
	stopped.Wait(t)
	m := mails.await(t, `FIRING.*AgentOSNodeDown`)
	if !strings.Contains(m.html, strings.TrimPrefix(stopped.AdminURL(), "http://")) {
		t.Errorf("the mail doesn't say which node is down:\n%s", m.html)
	}
	url := link.FindStringSubmatch(m.html)
	if url == nil {
		t.Fatalf("the mail has no link:\n%s", m.html)
	}
	resp, err := http.Get(url[1])
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if page, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 200 || !strings.Contains(string(page), "<h1>AgentOSNodeDown</h1>") {
		t.Errorf("%s leads to: %d %v\n%s", url[1], resp.StatusCode, err, page)
	}
	stopped.Launch(t)
	mails.await(t, `RESOLVED.*AgentOSNodeDown`)
}

// TestTestAlert sends the test alert to a mail server without STARTTLS. Alertmanager says only in its log that it refuses such a server, so the
// command has to name the cause. Then it is told to accept it, and the mail arrives, with the one of its end. A repeated test doesn't wait for
// the next notification of the group, which by default comes after 5 minutes.
//
// Requirements: M3.
func TestTestAlert(t *testing.T) {
	t.Parallel()
	mails := newMailServer(t)
	alertmanager, config := newAlertmanager(t, mails, true)
	argv := []string{suite.Build.Binary(t), "test-alert", "--alertmanager", alertmanager.Base}
	if out := harness.Command(t, bound, t.TempDir(), nil, argv...); out.Code != 1 || !strings.Contains(out.Stderr, "does not support STARTTLS") || !strings.Contains(out.Stderr, "smtp_require_tls: false") {
		t.Errorf("with a server that Alertmanager refuses: %+v", out)
	}
	text, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}
	accepted := strings.Replace(string(text), "smtp_require_tls: true", "smtp_require_tls: false", 1)
	write(t, config, accepted)
	alertmanager.Want(t, 200, "POST", "/-/reload", nil)
	if out := harness.Command(t, bound, t.TempDir(), nil, argv...); out.Code != 0 || out.Stdout != "sent to operators by email\n" {
		t.Errorf("with one that it accepts: %+v", out)
	}
	mails.await(t, `FIRING.*AgentOSTest`)
	mails.await(t, `RESOLVED.*AgentOSTest`)

	write(t, config, strings.Replace(accepted, "group_interval: 1s", "group_interval: 5m", 1))
	alertmanager.Want(t, 200, "POST", "/-/reload", nil)
	for range 2 {
		if out := harness.Command(t, bound, t.TempDir(), nil, append(argv, "--timeout=20s")...); out.Code != 0 {
			t.Errorf("when repeated: %+v", out)
		}
	}
}
