package api

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/inprocess"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/tenancy/audit"
)

// finish responds with the error, if there is one, and reports the request to the log, the audit and the metrics.
func (c *call) finish(err error) {
	code := fault.Code("")
	if err != nil {
		f := fault.Of(err)
		code = f.Code
		if code == fault.Internal && !c.left(err) {
			c.s.log.Error("request failed",
				zap.Error(err), zap.String("correlation_id", c.CorrelationID), zap.String("path", c.template()))
		}
		forward := c.s.services.federation.For(&c.Call).RefusedRun(f) // before the body is dropped
		if !c.Wrote && !c.Hijacked {
			c.DropBody()
			if code == fault.Unauthorized {
				c.Writer.Header().Set("WWW-Authenticate", c.challenge())
			}
			c.Status = c.WriteError(err)
		}
		c.refused(f, forward)
	}
	if c.s.o.Observe != nil {
		o := Observation{Method: c.Request.Method, Template: c.template(), Status: c.Status, Code: code, Duration: c.duration()}
		if code == fault.Internal && c.left(err) {
			o.Status, o.Code = statusLeft, "" // nothing failed, and nobody reads the response
		}
		c.s.o.Observe(o)
	}
	if ce := c.s.log.Check(zap.DebugLevel, "request"); ce != nil {
		ce.Write(zap.String("method", c.Request.Method), zap.String("route", c.template()), zap.Int("status", c.Status),
			zap.Duration("duration", c.duration()), zap.String("correlation_id", c.CorrelationID))
	}
}

// statusLeft is the status counted for a caller that disconnected before the response.
const statusLeft = 499

// left reports whether err only means that the caller has disconnected.
func (c *call) left(err error) bool {
	return errors.Is(err, context.Canceled) && c.Request.Context().Err() != nil
}

// duration returns how long the caller waited for the response; for a stream, until it began.
func (c *call) duration() time.Duration {
	if c.Took > 0 {
		return c.Took
	}
	return time.Since(c.Start)
}

func (c *call) template() string {
	if c.route == nil {
		return "none"
	}
	return c.route.Template
}

// hiddenReason returns why a peer is refused if the response doesn't say so: what is wrong with its forward token, or where the loop
// is.
func (c *call) hiddenReason(f *fault.Error) string {
	if c.Peer == nil || f.Err == nil || f.Code != fault.Unauthorized && f.Code != fault.LoopDetected {
		return ""
	}
	return truncate.Text(f.Err.Error(), federation.MaxReason)
}

// refused records refusals in the audit: those that concern identity, rights and limits, but not malformed requests.
// A forward with details is recorded whatever its code.
func (c *call) refused(f *fault.Error, forward map[string]any) {
	code := f.Code
	switch code {
	case fault.Unauthorized, fault.Forbidden, fault.NotFound, fault.RateLimited, fault.QuotaExceeded, fault.PolicyBlocked, fault.LoopDetected:
	default:
		if forward == nil {
			return
		}
	}
	expected := code == fault.NotFound && inprocess.IsProbe(c.Request.Context())
	if expected || c.Audited || c.s.o.Denials == nil || c.route == nil {
		return
	}
	rec := audit.Record{
		Principal: "anonymous", Action: "http." + strings.ToLower(c.Request.Method), Resource: c.route.Template, Outcome: string(code),
		CorrelationID: c.CorrelationID, Details: map[string]any{"source": c.SourceIP()},
	}
	maps.Copy(rec.Details, forward)
	if c.Auth != nil {
		rec.TenantID, rec.Principal = c.Auth.TenantID, c.Auth.Principal.ID
	}
	if why := c.hiddenReason(f); why != "" {
		rec.Details["reason"] = why
		if left, ok := c.s.refusals.Allow(c.Peer.ID.String() + " " + why); ok {
			c.s.log.Warn("peer request rejected",
				zap.String("peer", c.Peer.ID.String()), zap.String("route", c.route.Template), zap.String("code", string(code)),
				zap.String("reason", why), zap.Int("left_out", left), zap.String("correlation_id", c.CorrelationID))
		}
	}
	if c.Peer != nil {
		rec.Peer = c.Peer.ID.TrustDomain
		if c.Auth == nil {
			rec.Principal = c.Peer.ID.String()
		}
	}
	c.s.o.Denials.Refused(rec)
}
