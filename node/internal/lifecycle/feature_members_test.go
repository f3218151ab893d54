//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

var memberIDs = []string{markID("member", 0), markID("member", 1)}

// Two members of the first organisation's busy tenant use the same agents and the same conversation
// id, upload files and store responses. Each reads every path with everybody's ids, while runs wait and
// at the end, and may find only its own markers.
var _ = register(feature{
	name:  "members",
	needs: []string{"forwarding", "children", "questions", "retention"},
	counters: []string{
		seen("request", memberSink), seen("chat", memberSink), seen("upload", memberSink), seen("response", memberSink),
		seen("chat", partnerSink), seen("chat", readerSink), seen("response", readerSink), // the export
		seen("member", memberSink), seen("issuer", readerSink),
		"answers of members", "child runs read by members", "expired runs of members",
	},
	setup:   func(*draw) step { return newStep(addMembers, "the busy tenant has the members %v", memberIDs) },
	actions: []action{{8, createAsMember}, {2, respondAsMember}, {3, answerAsMember}, {2, readAsMembersStep}},
	flows:   map[string]flowRule{"chat": ofMember, "upload": ofMember, "response": ofMember},
	atRest: func(w *world) {
		if o := w.orgs[0]; w.plan.has("members") {
			readAsMembers(w)
			w.checkExport(o)
			checkOwnerIndex(w, o)
		}
	},
})

// members holds the members, and the ids of what both have stored.
type members struct {
	users            []*user
	files, responses []string
}

// ofMember is the rule for markers whose number is that of a member.
func ofMember(_ *world, n []int, at sink) bool {
	return at.servesOrigin(0) && at.servesMember(memberIDs[n[0]])
}

// servesMember reports whether the sink is no other member, and no journal that another member can read.
func (s sink) servesMember(principalID string) bool {
	if s.run != nil && s.run.request != nil {
		s.member = s.run.request.member
	}
	return s.member == "" || s.member == principalID
}

func addMembers(w *world) {
	all, o := stateOf[members](w), w.orgs[0]
	issuer := o.addPrincipal(busyTenantID, markID("issuer", 0), "tenant_admin")
	for _, principalID := range memberIDs {
		key, err := issuer.IssueKey(w.ctx(), busyTenantID, client.KeyCreate{
			PrincipalID: principalID, Roles: []string{"tenant_member"}, AgentIDs: []string{agentOf(0), agentOf(1), agentOf(2)},
		})
		w.must(err)
		all.users = append(all.users, &user{client: o.client(key.Secret), key: key.Secret, keyID: key.ID, principalID: principalID})
	}
}

func createAsMember(d *draw) step {
	m, withFile := d.below(2), d.chance(30)
	r := d.newRequestWith(func(r *request) {
		r.origin, r.user, r.member, r.create.Context.UserID = 0, 0, memberIDs[m], memberIDs[m]
		r.create.Conversation = oneOf(d, nil, &client.Conversation{ID: "chat-1", IfBusy: "enqueue"})
	})
	return newStep(func(w *world) {
		all, create := stateOf[members](w), r.create
		create.Input.Text = strings.Replace(create.Input.Text, r.marker(), r.marker()+mark("chat", m), 1)
		if withFile {
			f, err := all.users[m].client.CreateFile(w.ctx(), "photo.png", []byte("\x89PNG\r\n\x1a\n"+mark("upload", m)))
			if !w.accepted(err) {
				return
			}
			w.prepared()
			all.files = append(all.files, f.ID)
			create.Input = client.Text{Type: "messages", Messages: []client.InputMessage{{
				Role: "user", Content: []client.InputPart{{Type: "image", FileID: f.ID}, {Type: "text", Text: create.Input.Text}},
			}}}
		}
		run, err := all.users[m].client.CreateRun(w.ctx(), agentOf(r.host), create)
		w.recordCreation(all.users[m], run, err)
	}, "%s creates (with a file: %v) %v", r.member, withFile, r)
}

// respondAsMember stores a response, which may try to continue anybody's latest.
func respondAsMember(d *draw) step {
	m, continues := d.below(2), d.chance(40)
	return newStep(func(w *world) {
		all, body := stateOf[members](w), map[string]string{"model": "builtin/echo-1", "input": mark("response", m)}
		if continues && len(all.responses) > 0 {
			body["previous_response_id"] = all.responses[len(all.responses)-1]
		}
		answer, err := all.users[m].client.Do(w.ctx(), client.Request{Method: http.MethodPost, Path: "/v1/responses", Body: body})
		if !w.accepted(err) {
			return
		}
		if previous := body["previous_response_id"]; previous != "" {
			w.checkFlow(w.memberSink(memberIDs[m], "the continued response"), readPath(w, w.orgs[0].admin, "/v1/responses/"+previous))
		}
		var response struct{ ID string }
		w.must(json.Unmarshal(answer.Body, &response))
		all.responses = append(all.responses, response.ID)
	}, "%s stores a response (continuing: %v)", memberIDs[m], continues)
}

// answerAsMember lets both members try to answer anybody's question.
func answerAsMember(d *draw) step {
	choice, m := d.choice(), d.below(2)
	return newStep(func(w *world) {
		r, callID, ok := w.pickCall("answer", choice)
		for i := 0; ok && i < len(memberIDs); i++ {
			u, began := stateOf[members](w).users[(m+i)%len(memberIDs)], w.tick()
			_, err := u.client.ResolveCall(w.ctx(), r.id, callID, client.Resolve{Output: json.RawMessage(`"That one."`)})
			if own := r.request.member == u.principalID; !own && err == nil {
				w.violate("a member changes only its own runs", "%s has answered %v", u.principalID, r)
			} else if own && w.accepted(err) {
				r.answered = append(r.answered, began)
				w.tally["answers of members"]++
			}
		}
	}, "the members answer a question")
}

func (w *world) memberSink(principalID, name string) sink {
	return sink{kind: memberSink, org: w.orgs[0], tenantID: busyTenantID, member: principalID, name: principalID + ": " + name}
}

func readAsMembersStep(*draw) step {
	return newStep(func(w *world) { readAsMembers(w); w.tookEffect() }, "the members read everything")
}

func readAsMembers(w *world) {
	all, o := stateOf[members](w), w.orgs[0]
	if !o.healthy() { // each lookup of a missing id would wait for a leader
		return
	}
	templates, err := readablePaths()
	w.must(err)
	values := pathValues(w, o)
	values["{creator}"] = memberIDs
	values["{file_id}"], values["{response_id}"] = all.files, all.responses
	for _, template := range templates {
		for _, path := range expandPath(template, values) {
			endless := func(r *modelRun) bool { return strings.HasSuffix(path, r.id+"/events") }
			for _, u := range all.users {
				if !slices.ContainsFunc(w.unfinished(), endless) {
					w.checkFlow(w.memberSink(u.principalID, path), readPath(w, u.client, path))
				}
			}
		}
	}
	for _, r := range w.runs {
		if r.org == o && r.request != nil && r.request.member != "" {
			readMemberRun(w, r)
		}
	}
}

// readMemberRun searches what the model of a member's run gets, which it could repeat.
func readMemberRun(w *world, r *modelRun) {
	path := "/v1/runs/" + r.id + "/context"
	w.checkFlow(w.memberSink(r.request.member, path), readPath(w, r.org.admin, path))
	_, err := stateOf[members](w).users[slices.Index(memberIDs, r.request.member)].client.GetRun(w.ctx(), r.id)
	if err == nil && r.parent != nil {
		w.tally["child runs read by members"]++
	} else if _, gone := r.org.admin.GetRun(w.ctx(), r.id); gone != nil && !r.org.deleting {
		w.tally["expired runs of members"]++
	}
}

func checkOwnerIndex(w *world, o *org) {
	var files []string
	eachFileRecord(w, o, "files", func(f fileRecord) { files = append(files, f.ID) })
	o.read(func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(tenancy.TenantKey(busyTenantID, "file-owner", "")), func(key string, _ []byte) bool {
			if !o.deleting && !slices.Contains(files, key[strings.LastIndexByte(key, '/')+1:]) {
				w.violate("the index by owner lists only stored files", "%s has %s", o.name, key)
			}
			return true
		})
	})
}
