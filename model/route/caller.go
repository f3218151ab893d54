package route

import (
	"errors"
	"io"
	"syscall"

	"github.com/nexixai/agentos/model"
)

// caller is whose input a call has. All of a tenant's own calls have the same one.
type caller struct {
	tenantID string
	model.Sale
}

func callerOf(t model.Target) caller { return caller{t.TenantID, t.Sale} }

// reach is the size of a group of callers.
type reach int

const (
	oneCaller reach = iota
	oneUser
	oneBuyer
	oneTenant
	everybody
)

// reachTo returns the smallest group that has both callers.
func (c caller) reachTo(other caller) reach {
	switch {
	case c.tenantID != other.tenantID:
		return everybody
	case c.BuyerID != other.BuyerID:
		return oneTenant
	case c.PrincipalID != other.PrincipalID || c.UserID != other.UserID:
		return oneBuyer
	case c.RunID != other.RunID:
		return oneUser
	}
	return oneCaller
}

// suspectOf returns whose input may have caused a failure of a whole backend, or the zero value. A buyer's
// request can make a server close the connection, but can't keep it from accepting one.
func suspectOf(t model.Target, err error) caller {
	dropped := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if !dropped || t.Sale.BuyerID == "" {
		return caller{}
	}
	return callerOf(t)
}
