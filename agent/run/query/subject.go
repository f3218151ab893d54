package query

import (
	"cmp"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// Subject says whose data a run has.
type Subject struct {
	// Origin is the TRUST_DOMAIN/TENANT for which the run works, or "".
	Origin string
	// UserID is the user of its context or, without one, the person whose memory it uses. It may be "".
	UserID string
}

// SubjectOf returns the subject of a run with a record, whose context names contextUser.
func SubjectOf(r storage.Reader, st *state.State, rec *state.Record, contextUser string) (Subject, error) {
	s := Subject{Origin: rec.Origin, UserID: cmp.Or(contextUser, rec.Person)}
	if s.Origin != "" || !st.Remote.FromPeer() {
		return s, nil
	}

	in, err := state.ReadInbound(r, st.Keys) // old records lack the origin
	if err == nil {
		s.Origin = in.Name()
	}
	return s, err
}

// userList returns the index of the runs that UserID may select.
func (f *Filter) userList(tenantID string) list {
	prefixes := []string{state.UserPrefix(tenantID, f.UserID)}
	if plain, _, ok := f.qualifiedUser(); ok {
		prefixes = append(prefixes, state.UserPrefix(tenantID, plain))
	}
	return listOf(prefixes...)
}

// qualifiedUser splits a UserID of the form USER@TRUST_DOMAIN/TENANT.
func (f *Filter) qualifiedUser() (userID, origin string, ok bool) {
	userID, origin, found := strings.CutLast(f.UserID, "@")
	return userID, origin, found && strings.Contains(origin, "/")
}

// matchesUser applies UserID to a run of userList. The users of partners are other people than ours
// with the same ids, so a filter has to name the partner.
func (f *Filter) matchesUser(r storage.Reader, st *state.State) (bool, error) {
	namesPartner := f.ForwardedFrom != "" || f.Partner != ""
	plain, origin, qualified := f.qualifiedUser()
	if !qualified && (namesPartner || st.ParentID == "") {
		return namesPartner || !st.Remote.FromPeer(), nil
	}

	_, rec, req, err := readParts(r, st.Keys)
	if err != nil {
		return false, err
	}
	s, err := SubjectOf(r, st, rec, req.Context.UserID)
	if s.UserID == f.UserID {
		return namesPartner || s.Origin == "", err
	}
	return s == Subject{Origin: origin, UserID: plain}, err
}

// OriginTime returns the time of a run's first event. Every organisation that has the run reads the
// same time there, so comparing it needs no common clock.
func OriginTime(r storage.Reader, st *state.State) (time.Time, error) {
	if !st.Remote.FromPeer() {
		return state.TimeOf(st.CreatedMS), nil
	}

	first, err := st.ReadEvent(r, 1)
	if err != nil {
		return time.Time{}, err
	}
	return time.Parse(time.RFC3339, string(first.Time))
}
