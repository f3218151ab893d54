package a2aserver

import (
	"encoding/json"
	"strings"
)

// The types in this file have the members of versions 1.0 and 0.3, and convert between them.

type wireTask struct {
	Kind      string `json:"kind,omitempty"`
	ID        string `json:"id"`
	ContextID string `json:"contextId,omitempty"`
	Status    struct {
		State     string       `json:"state"`
		Message   *wireMessage `json:"message,omitempty"`
		Timestamp string       `json:"timestamp,omitempty"`
	} `json:"status"`
	Artifacts []wireArtifact  `json:"artifacts,omitempty"`
	History   []*wireMessage  `json:"history,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
}

type wireArtifact struct {
	ArtifactID string          `json:"artifactId"`
	Parts      []wirePart      `json:"parts"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

type wireMessage struct {
	Kind      string          `json:"kind,omitempty"`
	MessageID string          `json:"messageId"`
	TaskID    string          `json:"taskId,omitempty"`
	Role      string          `json:"role"`
	Parts     []wirePart      `json:"parts"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
}

type wirePart struct {
	Kind      string          `json:"kind,omitempty"`
	Text      string          `json:"text,omitempty"`
	Data      json.RawMessage `json:"data,omitempty"`
	Raw       string          `json:"raw,omitempty"`
	Filename  string          `json:"filename,omitempty"`
	MediaType string          `json:"mediaType,omitempty"`
	File      *wireFile       `json:"file,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
}

type wireFile struct {
	Bytes    string `json:"bytes"`
	Name     string `json:"name"`
	MimeType string `json:"mimeType"`
}

// in returns a copy of the task as a version spells it.
func (t wireTask) in(version string) wireTask {
	out := t
	out.Kind = kindIn(version, "task")
	out.Status.State = constantIn(version, "TASK_STATE_", t.Status.State)
	out.Status.Message = t.Status.Message.in(version)

	out.Artifacts = nil
	for _, a := range t.Artifacts {
		out.Artifacts = append(out.Artifacts, wireArtifact{a.ArtifactID, partsIn(version, a.Parts), a.Metadata})
	}

	out.History = nil
	for _, m := range t.History {
		out.History = append(out.History, m.in(version))
	}
	return out
}

func (m *wireMessage) in(version string) *wireMessage {
	if m == nil {
		return nil
	}

	out := *m
	out.Kind = kindIn(version, "message")
	out.Role = constantIn(version, "ROLE_", m.Role)
	out.Parts = partsIn(version, m.Parts)
	return &out
}

// partsIn converts parts. Files must be in the form of version 1.0.
func partsIn(version string, parts []wirePart) (out []wirePart) {
	for _, p := range parts {
		switch {
		case p.Raw != "" && version == "0.3":
			p = wirePart{Kind: "file", File: &wireFile{p.Raw, p.Filename, p.MediaType}, Metadata: p.Metadata}
		case p.Data != nil:
			p.Kind = kindIn(version, "data")
		default:
			p.Kind = kindIn(version, "text")
		}
		out = append(out, p)
	}
	return out
}

// kindIn returns the member kind, which only version 0.3 has.
func kindIn(version, kind string) string {
	if version == "0.3" {
		return kind
	}
	return ""
}

// constantIn spells a state or a role, which has a prefix in version 1.0.
func constantIn(version, prefix, value string) string {
	name := strings.TrimPrefix(value, prefix)
	if version == "0.3" {
		return strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	}
	return prefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}
