package runs

import "net/http"

// RunEvents streams a run's journal.
func (h Handler) RunEvents() error {
	runID, read, err := h.ReadOne("run_id")
	if err != nil {
		return err
	}
	after, err := h.ResumeAt()
	if err != nil {
		return err
	}
	follow := h.services.Events.Follow
	if h.Peer != nil { // the caller is the peer that has forwarded the run
		follow = h.services.Events.FollowForPeer
	}
	cursor, err := follow(h.Context(), read, h.Auth.TenantID, runID, after)
	if err != nil {
		return err
	}
	if h.Peer != nil {
		cursor.Filter(h.services.RunQueries.OriginFilter(h.Auth.TenantID, runID))
	}
	if cursor.Ended() {
		cursor.Close()
		return h.NoContent(0, nil)
	}
	if h.Request.Method == http.MethodHead {
		cursor.Close()
		return h.StreamHead()
	}
	return h.StreamEvents(cursor)
}
