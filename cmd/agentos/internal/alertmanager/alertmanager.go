// Package alertmanager sends a test alert through an Alertmanager and finds out whether the notification has left it. Alertmanager reports a mail
// server that it can't use in its log only; its counters say that there was a failure, and its configuration what to look at.
package alertmanager

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// maxAnswer limits what is read of an answer.
const maxAnswer = 8 << 20

// Client calls one Alertmanager.
type Client struct {
	// URL is its address, such as http://127.0.0.1:9093.
	URL string
	// HTTP makes the requests.
	HTTP *http.Client
}

// Sent says by what a notification has left Alertmanager.
type Sent struct {
	Receivers    []string `json:"receivers"`
	Integrations []string `json:"integrations"`
}

// UndeliveredError says that Alertmanager had the alert, and why it has told nobody.
type UndeliveredError struct {
	Why string
	// Hint says what to change. It may be empty.
	Hint string
}

// Error implements error.
func (e *UndeliveredError) Error() string { return e.Why }

// alert is an alert as the API has it.
type alert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt,omitzero"`
	EndsAt      time.Time         `json:"endsAt,omitzero"`
}

// Test sends an alert, waits until a notification has been made, and then ends the alert, so that the one of its end follows. If the notification
// fails, or there is none before ctx ends, it returns an UndeliveredError.
func (c *Client) Test(ctx context.Context, name, summary string) (*Sent, error) {
	before, err := c.attempts(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now().UTC()
	test := began.Format("20060102T150405.000Z")
	a := alert{
		// Alerts are usually grouped by job. A group of its own doesn't have to wait for the group_interval of an earlier test.
		Labels:      map[string]string{"alertname": name, "severity": "warning", "job": "agentos-test-" + test, "test": test},
		Annotations: map[string]string{"summary": summary}, StartsAt: began, EndsAt: began.Add(time.Hour),
	}
	if err := c.post(ctx, a); err != nil {
		return nil, err
	}
	defer func() {
		a.EndsAt = time.Now().UTC()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = c.post(last, a) // otherwise it ends by itself
	}()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, c.unsent(test)
		case <-tick.C:
		}
		now, err := c.attempts(ctx)
		if err != nil && ctx.Err() == nil {
			return nil, err
		}
		sent := new(Sent)
		for integration, n := range now {
			switch {
			case n.failed > before[integration].failed:
				return nil, c.explain(ctx, integration)
			case n.made > before[integration].made:
				sent.Integrations = append(sent.Integrations, integration)
			}
		}
		if len(sent.Integrations) > 0 {
			sent.Receivers, _, err = c.state(ctx, test)
			return sent, err
		}
	}
}

// unsent says why there was no notification in time.
func (c *Client) unsent(test string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	receivers, suppressed, err := c.state(ctx, test)
	switch {
	case err != nil:
		return err
	case suppressed:
		return &UndeliveredError{"Alertmanager received the alert, but a silence or an inhibition suppressed it.", "expire the silence, or change it to exclude AgentOSTest"}
	}
	return &UndeliveredError{
		fmt.Sprintf("Alertmanager routed the alert to %s, but sent no notification before the timeout.",
			strings.Join(receivers, ", ")),
		"add email_configs to the receiver, and set --timeout above group_wait (or above group_interval, if group_by " +
			"doesn't include job)",
	}
}

type attempts struct{ made, failed float64 }

var attemptLine = regexp.MustCompile(`(?m)^alertmanager_notification_requests_(failed_)?total\{.*?integration="([^"]+)".*?\} (\S+)$`)

// attempts returns how many notifications have been tried, by integration. Alertmanager counts a failure after the attempt, so the attempts are
// read first.
func (c *Client) attempts(ctx context.Context) (map[string]attempts, error) {
	all := make(map[string]attempts)
	for _, failures := range []bool{false, true} {
		text, err := c.do(ctx, http.MethodGet, "/metrics", nil)
		if err != nil {
			return nil, err
		}
		for _, m := range attemptLine.FindAllSubmatch(text, -1) {
			n, _ := strconv.ParseFloat(string(m[3]), 64)
			now := all[string(m[2])]
			switch failed := len(m[1]) > 0; {
			case failed && failures:
				now.failed += n
			case !failed && !failures:
				now.made += n
			}
			all[string(m[2])] = now
		}
		if len(all) == 0 {
			return nil, fmt.Errorf("no Alertmanager metrics found at %s", c.URL)
		}
	}
	return all, nil
}

func (c *Client) post(ctx context.Context, a alert) error {
	body, err := json.Marshal([]alert{a})
	if err == nil {
		_, err = c.do(ctx, http.MethodPost, "/api/v2/alerts", body)
	}
	return err
}

// state returns to whom the alert goes, and whether it is kept back.
func (c *Client) state(ctx context.Context, test string) (receivers []string, suppressed bool, err error) {
	text, err := c.do(ctx, http.MethodGet, "/api/v2/alerts?filter="+url.QueryEscape(`test="`+test+`"`), nil)
	if err != nil {
		return nil, false, err
	}
	var alerts []struct {
		Receivers []struct{ Name string }
		Status    struct{ State string }
	}
	if err := json.Unmarshal(text, &alerts); err != nil {
		return nil, false, fmt.Errorf("failed to read alerts from %s: %w", c.URL, err)
	}
	for _, a := range alerts {
		suppressed = suppressed || a.Status.State == "suppressed"
		for _, r := range a.Receivers {
			receivers = append(receivers, r.Name)
		}
	}
	return receivers, suppressed, nil
}

// do makes a request and returns the answer.
func (c *Client) do(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.URL, "/")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err == nil && resp.StatusCode/100 != 2 {
		err = errors.New(strings.TrimSpace(string(text[:min(len(text), 300)])))
	}
	if err != nil {
		return nil, fmt.Errorf("request %s %s%s failed (status %d): %w", method, c.URL, path, resp.StatusCode, err)
	}
	return text, nil
}
