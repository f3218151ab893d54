package trigger_test

import (
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
)

const secret = "the-secret-of-the-sender"

// The examples that the senders publish are verified, but not with any part changed or too late.
func TestReceive_PublishedVectors(t *testing.T) {
	for _, c := range []struct {
		verify, secret, body string
		signedAt             int64
		header               http.Header
	}{
		{trigger.GitHub, "It's a Secret to Everybody", "Hello, World!", 0, http.Header{
			"X-Hub-Signature-256": {"sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"},
		}},
		{trigger.Standard, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", `{"test": 2432232314}`, 1614265330, http.Header{
			"Webhook-Id": {"msg_p5jXN8AQM9LWM0D4loKWxJek"}, "Webhook-Timestamp": {"1614265330"},
			"Webhook-Signature": {"v1a,AA== v1," + strings.Repeat("A", 43) + "= v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="},
		}},
		{trigger.Standard, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", `{"test": 2432232314}`, 1614265330, http.Header{
			"Svix-Id": {"msg_p5jXN8AQM9LWM0D4loKWxJek"}, "Svix-Timestamp": {"1614265330"},
			"Svix-Signature": {"v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="},
		}},
		{trigger.Slack, "8f742231b10e8888abcd99yyyzzz85a5", slackExample, 1531420618, http.Header{
			"X-Slack-Request-Timestamp": {"1531420618"},
			"X-Slack-Signature":         {"v0=a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503"},
		}},
	} {
		check := func(what, secret, body string, h http.Header, skew int64, want bool) {
			got := false
			d := trigger.Delivery{Header: h, Body: strings.NewReader(body), Verified: func() { got = true }}
			_, err := new(trigger.Receiver).Receive(&trigger.Config{Verify: c.verify}, secret, d, time.Unix(c.signedAt+skew, 0))
			if got != want || fault.Is(err, fault.Unauthorized) == want {
				t.Errorf("%s, %s: verified = %t with error %v, want %t", c.verify, what, got, err, want)
			}
		}

		check("as published", c.secret, c.body, c.header, 300, true)
		check("late", c.secret, c.body, c.header, 301, c.signedAt == 0)
		check("early", c.secret, c.body, c.header, -301, c.signedAt == 0)
		check("another body", c.secret, c.body+" ", c.header, 0, false)
		check("another secret", secret, c.body, c.header, 0, false)
		for name := range c.header {
			h := c.header.Clone()
			h.Del(name)
			check("without "+name, c.secret, c.body, h, 0, false)
		}
	}
}

const slackExample = "token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow&channel_id=G8PSS9T3V" +
	"&channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner&command=%2Fwebhook-collect&text=" +
	"&response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands%2FT1DC2JH3J%2F397700885554%2F96rGlfmibIGlgcZRskXaIFfN" +
	"&trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c"

// Stalled uploads of 75 MiB aren't all kept in memory, and don't keep a large event out.
func TestReceive_StalledUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := `"` + strings.Repeat("x", run.MaxInput-2) + `"`
		h := http.Header{}
		webhook.Sign(h, []byte(secret), "msg_1", time.Now(), []byte(body))

		var receiver trigger.Receiver
		receive := func(from io.Reader) error {
			d := trigger.Delivery{Header: h, Body: from}
			_, err := receiver.Receive(&trigger.Config{Verify: trigger.Standard}, secret, d, time.Now())
			return err
		}

		stalled, end := io.Pipe()
		defer end.Close()
		for range 300 {
			go func() {
				if err := receive(io.MultiReader(strings.NewReader(body[1:]), stalled)); !fault.Is(err, fault.Unauthorized) {
					t.Errorf("a stalled upload: got %v, want unauthorized", err)
				}
			}()
		}
		synctest.Wait()

		var memory runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&memory)
		if got := memory.HeapAlloc >> 20; got > 60 {
			t.Errorf("the heap has %d MiB, want at most 60", got)
		}
		if err := receive(strings.NewReader(body)); err != nil {
			t.Errorf("the real sender: got %v, want no error", err)
		}
	})
}

// Whatever an event contains, it yields a valid request, in which the body follows the stored text.
func FuzzEvent(f *testing.F) {
	f.Add(`{"a/b":[{"id":1e999}]}`, "/a~1b/0/id")
	f.Add(`[null]`, "/-1")
	f.Add("\ufeff{}", "")
	f.Add("\"\xff\"", "/~")

	f.Fuzz(func(t *testing.T, body, pointer string) {
		req := run.Request{Input: run.Input{Type: "text", Text: "Look."}}
		e, err := trigger.Parse([]byte(body))
		if err != nil || e.AddTo(&req, "sch_a", &trigger.Config{Conversation: pointer}) != nil {
			return
		}

		want := "Look.\n\n" + strings.TrimPrefix(body, "\ufeff")
		if err := req.Validate(); err != nil || req.Input.Text != want {
			t.Errorf("got the input %q and error %v, want %q", req.Input.Text, err, want)
		}
	})
}
