package a2a

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
)

// version is a version of the protocol, without the patch number, which never matters.
type version string

const (
	v1  version = "1.0"
	v03 version = "0.3"
)

// versionOf returns the version of a request by its header A2A-Version. Clients from before that header speak 0.3.
func versionOf(header string) version {
	if header == "" {
		return v03
	}
	major, rest, _ := strings.Cut(strings.TrimSpace(header), ".")
	minor, _, _ := strings.Cut(rest, ".")
	minor = cmp.Or(minor, "0")
	return version(major + "." + minor)
}

// formerMethods are the methods of version 0.3, with their names since.
var formerMethods = map[string]string{
	"message/send": "SendMessage", "message/stream": "SendStreamingMessage", "tasks/get": "GetTask", "tasks/cancel": "CancelTask",
	"tasks/resubscribe": "SubscribeToTask", "agent/getAuthenticatedExtendedCard": "GetExtendedAgentCard",
	"tasks/pushNotificationConfig/set": "CreateTaskPushNotificationConfig", "tasks/pushNotificationConfig/get": "GetTaskPushNotificationConfig",
	"tasks/pushNotificationConfig/list": "ListTaskPushNotificationConfigs", "tasks/pushNotificationConfig/delete": "DeleteTaskPushNotificationConfig",
}

// method returns the name that a method has in version 1.0.
func (v version) method(name string) string {
	if v == v03 {
		return formerMethods[name]
	}
	return name
}

// sent returns the result of a message: version 1.0 wraps the task like an event.
func (v version) sent(t *task) any {
	if v == v03 {
		return v.task(t)
	}
	return update{Task: t}
}

// task returns a task in the form of this version. It changes t.
func (v version) task(t *task) *task {
	if v == v03 {
		t.Kind = "task"
		t.Status.former()
		for i := range t.Artifacts {
			formerParts(t.Artifacts[i].Parts)
		}
		for i := range t.History {
			t.History[i].former()
		}
	}
	return t
}

// event returns an event of a stream in the form of this version. It changes what u holds.
func (v version) event(u update) any {
	switch {
	case v != v03:
		return u
	case u.Task != nil:
		return v.task(u.Task)
	case u.ArtifactUpdate != nil:
		u.ArtifactUpdate.Kind = "artifact-update"
		formerParts(u.ArtifactUpdate.Artifact.Parts)
		return u.ArtifactUpdate
	}
	final := u.StatusUpdate.Status.State.rests()
	u.StatusUpdate.Kind, u.StatusUpdate.Final = "status-update", &final
	u.StatusUpdate.Status.former()
	return u.StatusUpdate
}

// former gives a status the form of version 0.3.
func (s *status) former() {
	s.State = state(strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(string(s.State), "TASK_STATE_")), "_", "-"))
	if s.Message != nil {
		s.Message.former()
	}
}

// former gives a message the form of version 0.3.
func (m *message) former() {
	m.Kind, m.Role = "message", strings.ToLower(strings.TrimPrefix(m.Role, "ROLE_"))
	formerParts(m.Parts)
}

func formerParts(parts []part) {
	for i := range parts {
		p := &parts[i]
		if p.Kind = "text"; p.Text != nil {
			continue
		}
		if p.Kind = "data"; !bytes.HasPrefix(p.Data, []byte("{")) { // data was always an object
			p.Data, _ = json.Marshal(map[string]json.RawMessage{"value": p.Data})
		}
	}
}
