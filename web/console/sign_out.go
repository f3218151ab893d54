package console

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// SignOuts stores the sign-outs of sessions that are only in a cookie, for all nodes of a cluster. Storing the
// sessions instead would keep people from signing in while the cluster takes no writes.
type SignOuts interface {
	SignOut(ctx context.Context, tenantID, apiKey, token string, ends time.Time) error
	SignedOut(ctx context.Context, tenantID, apiKey, token string, ends time.Time) (bool, error)
}

// signOutPatience is how long a sign-out waits for the store.
const signOutPatience = 5 * time.Second

// dropSignedOut drops a session whose cookie was restored after its sign-out.
func (q *request) dropSignedOut() error {
	s := q.session
	if s == nil || s.StoredAs != "" || q.c.o.SignOuts == nil {
		return nil
	}

	signedOut, err := q.c.o.SignOuts.SignedOut(q.r.Context(), s.TenantID, s.Key, s.Token, s.Ends)
	if signedOut || err != nil {
		q.session = nil
	}
	return err
}

// endSession is the button to sign out.
func (q *request) endSession() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(q.r.Context()), signOutPatience)
	defer cancel()

	var err error
	switch s := q.session; {
	case s.StoredAs != "":
		err = q.c.o.Sessions.Delete(ctx, s.TenantID, s.StoredAs)
	case q.c.o.SignOuts != nil:
		err = q.c.o.SignOuts.SignOut(ctx, s.TenantID, s.Key, s.Token, s.Ends)
	}

	ended := ""
	if err != nil {
		q.c.log.Warn("failed to store a console sign-out; the session will expire automatically", zap.Error(err))
		ended = endedHere
	}

	q.session = nil
	q.signOut(ended)
	return nil
}

// The reasons that the page to sign in gives for the end of a session.
const (
	endedByKey = "key"
	// endedHere says that the browser has forgotten the session, but the cluster couldn't store that.
	endedHere = "browser"
)
