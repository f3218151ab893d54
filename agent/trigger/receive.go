package trigger

import (
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// maxSigned is the size of the largest body whose signature is checked. GitHub sends no more.
const maxSigned = 25 << 20

// Delivery is an HTTP request to a trigger.
type Delivery struct {
	Header http.Header
	Body   io.Reader
	// Verified, if set, is called when the whole body has arrived and its sender is verified.
	Verified func()
	// Reserve, if it is set, reserves the memory for decoding a verified body.
	Reserve func(body []byte) error
}

// Result is the outcome of an accepted delivery. It is zero if the event was ignored.
type Result struct {
	RunID string
	// Duplicate says that an earlier delivery has started the run.
	Duplicate bool
	// Challenge is the text that Slack expects back when it checks the URL.
	Challenge string
}

// Unverified returns the only error that a sender without the secret gets, so that the response
// doesn't reveal which triggers exist.
func Unverified() error {
	return fault.New(fault.Unauthorized,
		"The event could not be verified; check the URL, the secret, the trigger's event.verify and the sender's clock.")
}

// Receiver verifies deliveries in bounded memory. The zero value is ready for concurrent use.
type Receiver struct{ buffers buffers }

// Receive verifies the raw bytes of a delivery, and then parses them. Any error other than
// fault.Unauthorized means that the sender has the secret.
func (r *Receiver) Receive(c *Config, secret string, d Delivery, now time.Time) (*Event, error) {
	p, plausible := readProof(c, secret, d.Header, now)
	if !plausible {
		return nil, Unverified()
	}

	body, err := r.read(&p, d.Body)
	if err != nil {
		return nil, err
	}
	if d.Verified != nil {
		d.Verified()
	}

	if err := checkFormat(c.Verify, d.Header); err != nil {
		return nil, err
	}
	if d.Reserve != nil && d.Reserve(body) != nil {
		return nil, errBusy()
	}

	e, err := Parse(body)
	if err != nil {
		return nil, err
	}

	e.messageID = p.messageID
	e.recognize(c.Verify, d.Header)
	return e, nil
}

// read returns a body for which p holds. An oversized body is verified too, without being kept,
// because only the real sender may cause a skip to be recorded.
func (r *Receiver) read(p *proof, from io.Reader) ([]byte, error) {
	limit := int64(run.MaxInput + 1)
	if p.mac != nil {
		limit = maxSigned
		from = io.TeeReader(from, p.mac)
	}

	b := &buffer{pool: &r.buffers}
	size, err := io.CopyBuffer(b, io.LimitReader(from, limit), make([]byte, 4<<10))
	body := b.take()

	switch {
	case !p.holds():
		return nil, Unverified()
	case size > run.MaxInput:
		return nil, errTooLarge()
	case err != nil:
		return nil, fault.New(fault.Unavailable, "The event's body did not arrive completely; send it again.").Because(err)
	case int64(len(body)) < size:
		return nil, errBusy()
	}
	return body, nil
}

// errBusy is no 429, because senders such as Alertmanager repeat an event only after a server's error.
func errBusy() error {
	return fault.New(fault.Unavailable, "This node is busy with other large events; send the event again.")
}

func errTooLarge() error {
	return fault.New(fault.PayloadTooLarge, "The event's body and the trigger's text must total at most %d bytes.",
		run.MaxInput).With("limit", run.MaxInput)
}

// checkFormat refuses a body that isn't announced as plain JSON, and names the sender's setting.
func checkFormat(verify string, h http.Header) error {
	if coding := h.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return fault.New(fault.UnsupportedMediaType, "The event's body must not be compressed.")
	}

	media, _, _ := mime.ParseMediaType(h.Get("Content-Type"))
	if media == "" || media == "application/json" || strings.HasSuffix(media, "+json") {
		return nil
	}

	advice := "Set the sender's Content-Type header to application/json."
	switch verify {
	case GitHub:
		advice = `In the webhook's settings at GitHub, set "Content type" to application/json.`
	case Slack:
		advice = `In the Slack app's settings, enter this URL under "Event Subscriptions"; ` +
			"slash commands and interactive components send forms."
	}
	return fault.New(fault.UnsupportedMediaType, "The event's body must be JSON. %s", advice)
}
