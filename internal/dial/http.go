package dial

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// suspiciousWait is how long a failed request must have waited to suggest a dead connection. Quicker
// failures are refusals and cancellations, which say nothing about other connections.
const suspiciousWait = time.Second

// Transport is an HTTP transport that keeps connections.
type Transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

// DiscardIdle returns t, changed to close its idle connections whenever a request has waited in vain
// for a response. What has silenced one connection has usually silenced them all, so the next
// request must open a new one. Unlike KeepAlive, this also works behind a TCP proxy.
func DiscardIdle(t Transport) Transport { return discarding{t} }

type discarding struct{ Transport }

// RoundTrip implements http.RoundTripper.
func (t discarding) RoundTrip(req *http.Request) (*http.Response, error) {
	began := time.Now()
	resp, err := t.Transport.RoundTrip(req)
	if err == nil {
		return resp, nil
	}

	deadline, hasDeadline := req.Context().Deadline()
	expired := hasDeadline && !time.Now().Before(deadline)
	if expired || errors.Is(err, context.DeadlineExceeded) || time.Since(began) >= suspiciousWait {
		t.CloseIdleConnections()
	}
	return nil, err
}

// HTTP2 returns settings that find a dead HTTP/2 connection by pings. Such a connection carries all
// requests to its server, so under load it is never idle.
func HTTP2() *http.HTTP2Config {
	return &http.HTTP2Config{SendPingTimeout: 30 * time.Second, PingTimeout: deadAfter}
}
