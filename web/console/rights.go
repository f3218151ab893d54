package console

import (
	"context"
	"slices"
)

// Reader is whoever has signed in: a person or a program, with the roles and scopes of the key.
type Reader struct {
	PrincipalID   string
	Name          string // for people; may be ""
	Roles, Scopes []string
	// CanOpen reports whether the reader would find an object of the section "runs" or "files". Unlike
	// a call of the API, it leaves no refusal in the audit log. If it is nil, every object is linked.
	CanOpen func(ctx context.Context, section, objectID string) bool
	// ForeignConversation reports whether only another principal can add turns to a conversation. It may be nil.
	ForeignConversation func(conversationID string) bool
}

// rights are those of the reader, by which pages leave out what the API would refuse. They protect nothing: the API decides.
type rights struct {
	Reader
	known bool
	// Exists reports whether the reader can open an object: {{if call $.Exists "agents" .AgentID}}.
	Exists func(section, objectID string) bool
}

// May reports whether calls that need a scope are worth offering. They are if nobody knows the scopes.
func (r rights) May(scope string) bool {
	if scope == "platform:read" && r.May("platform:admin") {
		return true
	}
	return scope == "" || !r.known || slices.Contains(r.Scopes, scope)
}

// MayView is May for calls that the API also opens to the scope platform:read.
func (r rights) MayView(scope string) bool { return r.May(scope) || r.May("platform:read") }

// Viewer reports whether the reader may read about the whole cluster, but doesn't administer it.
func (r rights) Viewer() bool { return r.May("platform:read") && !r.May("platform:admin") }

// MayAll reports whether the reader has all scopes, as changing a key with those scopes requires.
func (r rights) MayAll(scopes []string) bool {
	return !slices.ContainsFunc(scopes, func(scope string) bool { return !r.May(scope) })
}

// MayAddRun reports whether creating a run in a conversation, whose ID may be "", is worth offering.
func (r rights) MayAddRun(conversationID string) bool {
	foreign := r.ForeignConversation != nil && r.ForeignConversation(conversationID)
	return r.May("runs:create") && !foreign
}

// Member reports whether the reader is a tenant member, to whom most routes are closed whatever its scopes.
func (r rights) Member() bool { return slices.Contains(r.Roles, "tenant_member") }

// Customer is like Member, for a customer.
func (r rights) Customer() bool { return slices.Contains(r.Roles, "tenant_customer") }

// Restricted reports whether the reader may use agents, but not see how they work.
func (r rights) Restricted() bool { return r.Member() || r.Customer() }

// rights returns those of the reader.
func (q *request) rights() rights {
	if q.allowed == nil {
		q.allowed = &rights{Exists: q.exists}
		if q.session != nil && q.c.o.Reader != nil {
			q.allowed.Reader, q.allowed.known = q.c.o.Reader(q.r.Context(), q.session.Key)
		}
	}
	return *q.allowed
}

// tabsView is the view of the template peer-tabs.
type tabsView struct {
	rights
	Current   string
	Operators bool
}

// Tabs returns the view of a page's tabs, for the tab that is current.
func (f frame) Tabs(current string) tabsView { return tabsView{f.rights, current, f.Operators} }

// switchView is the view of the template switch.
type switchView struct{ Token, Label, Next, Class string }

// Switch returns the view of a button that signs out, and leads to next after the following sign-in.
func (f frame) Switch(label, next string) switchView {
	return switchView{f.Token, label, next, "plain"}
}

// Main returns the same button in the style of a page's main action.
func (v switchView) Main() switchView {
	v.Class = "main"
	return v
}
