package console

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// workbenchView is the view of agent.html: an agent's draft beside a chat and replays that use it.
type workbenchView struct {
	*objectView
	// Form is nil while the draft is edited as JSON.
	Form *agentForm
	// Unsaved says that the draft isn't what is stored.
	Unsaved bool
	Chat    chatView
	Replay  replayView
	// Member says that the reader is a tenant member.
	Member bool
}

// agentForm has the values of the form's fields, and what there is to choose from.
type agentForm struct {
	url.Values
	Others                  []string // fields that only the JSON shows
	Models, Policies, Tools []choice
}

// Limits returns the fields for the limits of a run.
func (*agentForm) Limits() form.Fields { return objectform.RunLimits() }

// Invalid reports whether the draft was refused because of a field.
func (v *workbenchView) Invalid(field string) bool {
	return v.Wrong != nil && strings.HasPrefix(v.Wrong.Field, field)
}

// Agent decodes the definition.
func (v *workbenchView) Agent() client.Agent { return decoded[client.Agent]([]byte(v.Text)) }

// Hosted reports whether the agent is another organisation's.
func (v *workbenchView) Hosted() bool { return len(v.Agent().HostedBy) > 0 }

// Address is where the page's forms are sent.
func (v *workbenchView) Address() string {
	if v.New {
		return ui.NewPath(v.Page)
	}
	return ui.Path(v.Page, v.ID)
}

// showAgent shows the workbench of a stored or a new agent, or of one that could not be saved.
func showAgent(q *request, v *objectView) error {
	return q.showWorkbench(&workbenchView{objectView: v, Unsaved: v.Wrong != nil || v.WrongID != "" || v.Happened})
}

func (q *request) showWorkbench(v *workbenchView) error {
	v.Once = q.once("once")
	v.Replay.Once = q.once("replay_once")
	v.Try = q.rights().May("runs:create") && q.rights().May("runs:read")
	v.Member = q.rights().Member()
	if q.editor() == "form" && v.Own && unreadable(v.Text, v.kind.Noun, v.empty()) == nil {
		v.Form = q.agentForm(json.RawMessage(v.Text))
		if _, err := objectform.RunLimits().Apply(nil, nil, v.Form.Values); err != nil && v.Invalid("run_defaults") {
			v.Wrong = misfitOf(fault.Of(err), v.Text, v.kind.Noun) // clearer than the node's type error
		}
	}
	if v.Try {
		q.readChat(&v.Chat)
	}
	if q.address != "" && len(v.Chat.Turns) > 0 {
		q.address = v.Address() + "?chat=" + url.QueryEscape(v.Chat.ID)
	}
	return q.show("agent.html", cmp.Or(v.ID, "New agent"), v)
}

// editor returns how the draft is to be shown: "form" or "json".
func (q *request) editor() string {
	if do := q.form("do"); do == "form" || do == "json" {
		return do
	}
	if q.r.PostForm.Has("text") {
		return cmp.Or(q.form("editor"), "json")
	}
	return cmp.Or(q.query("editor"), "form")
}

// agentForm returns the form for a definition. If a list can't be read, the present choice is the only one.
func (q *request) agentForm(definition json.RawMessage) *agentForm {
	ctx := q.r.Context()
	f := &agentForm{Values: objectform.Agent().Values(definition)}
	f.Others = slices.DeleteFunc(objectform.Agent().Others(definition), func(name string) bool {
		return name == "status" && form.GetText(definition, name) == "active"
	})
	f.Models = []choice{{Value: "tier:fast"}, {Value: "tier:balanced"}, {Value: "tier:premium"}}
	f.Policies = []choice{{Name: "the tenant’s default"}}
	for _, toolID := range f.Values["tool_ids"] { // first, so that they keep their order
		f.Tools = append(f.Tools, choice{Value: toolID, Chosen: true})
	}
	if q.rights().May("models:list") {
		for _, m := range ui.Choices(ctx, q.api.Models()) {
			if slices.Contains(m.Capabilities, "chat") {
				f.Models = append(f.Models, choice{Value: m.ID})
			}
		}
	}
	if q.rights().May("tenants:admin") {
		for _, p := range ui.Choices(ctx, q.api.Rulesets()) {
			f.Policies = append(f.Policies, choice{Value: p.ID})
		}
	}
	for _, t := range ui.Choices(ctx, q.api.Tools()) {
		about := t.Description
		if t.Approval == "always" {
			about = "Needs approval. " + about
		}
		if i := slices.Index(f.Values["tool_ids"], t.ID); i >= 0 {
			f.Tools[i].Name = about
		} else {
			f.Tools = append(f.Tools, choice{Value: t.ID, Name: about})
		}
	}
	f.Models, f.Policies = choose(f.Models, f.Get("model_ref")), choose(f.Policies, f.Get("policy_id"))
	return f
}

// choose marks the choice with a value, which it adds if it is missing.
func choose(list []choice, value string) []choice {
	i := slices.IndexFunc(list, func(c choice) bool { return c.Value == value })
	if i < 0 {
		return append(list, choice{Name: cmp.Or(value, "the default"), Value: value, Chosen: true})
	}
	list[i].Chosen = true
	return list
}

// postAgent handles the buttons of the workbench. Each sends the whole draft, which no node stores.
func (q *request) postAgent() error {
	if text := json.RawMessage(q.form("text")); q.form("editor") == "form" && json.Valid(text) {
		edited, _ := objectform.Agent().Apply(text, text, q.r.PostForm) // the node refuses what is invalid
		q.r.PostForm.Set("text", definition(edited, nil))
	}
	do := q.form("do")
	if !slices.Contains([]string{"form", "json", "chat", "new-chat", "replay"}, do) {
		return agents.put(q)
	}
	v, err := q.draft()
	if err != nil {
		return err
	}
	switch do {
	case "form":
		v.Wrong = unreadable(v.Text, v.kind.Noun, v.empty())
	case "chat":
		err = q.sendMessage(v)
		v.Chat.Problem = problemText(err)
	case "replay":
		err = q.startReplays(v)
		v.Replay.Problem = problemText(err)
	}
	if f := fault.Of(err); f != nil {
		if f.Code == fault.Unauthorized || f.Code == fault.Internal {
			return err
		}
		q.status = statuses[f.Code]
		q.setRetryAfter(f)
	}
	q.address = v.Address()
	return q.showWorkbench(v)
}

// draft returns the workbench with the draft that its form has sent.
func (q *request) draft() (*workbenchView, error) {
	agentID, edited := q.r.PathValue("id"), q.r.PostForm.Has("text")
	v := &objectView{objects: agents, New: agentID == "", Own: true}
	v.ID = cmp.Or(agentID, strings.TrimSpace(q.form("id")))
	if !v.New {
		// The draft must not be lost because the agent was deleted, or the store is unavailable.
		if stored, err := agents.read(q, agentID); err == nil {
			v = stored
		} else if !edited || fault.Is(err, fault.Unauthorized) {
			return nil, err
		}
	}
	w := &workbenchView{objectView: v}
	if edited {
		text := strings.ReplaceAll(q.form("text"), "\r\n", "\n")
		w.Unsaved = v.Text == "" || text != v.Text
		v.Text, v.Overlap, v.Own = text, q.overlap(), true
	}
	return w, nil
}

// candidate decodes the draft, or returns nil if it equals the stored agent.
func (v *workbenchView) candidate() (*client.Agent, error) {
	if !v.Unsaved {
		return nil, nil
	}
	if m := unreadable(v.Text, v.kind.Noun, v.empty()); m != nil {
		return nil, fault.Invalid(m.Field, "%s", m.Message)
	}
	a := new(client.Agent)
	return a, strictjson.DecodeKnown([]byte(v.Text), a)
}

// problemText describes an error with the field that it is about; "" for nil.
func problemText(err error) string {
	f := fault.Of(err)
	if f == nil {
		return ""
	}
	message := form.WithoutPaths(f.Message)
	field, _ := f.Details["field"].(string)
	field = strings.TrimPrefix(strings.TrimPrefix(field, "replay."), "agent.")
	if strings.Contains(message, field) {
		return message
	}
	return field + ": " + message
}
