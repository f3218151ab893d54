package a2a

import (
	"context"
	"maps"
	"slices"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/truncate"
)

// This file finds the metadata with which an unknown framework may mark its work.

// UnknownMetadata collects the names of metadata that the node doesn't know, and in which the parts of
// one answer or question differ. It is not safe for concurrent use.
type UnknownMetadata struct {
	names map[string]bool
}

type unknownMetadataKey struct{}

// WithUnknownMetadata returns a context whose calls add what they find to u.
func WithUnknownMetadata(ctx context.Context, u *UnknownMetadata) context.Context {
	return context.WithValue(ctx, unknownMetadataKey{}, u)
}

func unknownMetadataIn(ctx context.Context) *UnknownMetadata {
	u, _ := ctx.Value(unknownMetadataKey{}).(*UnknownMetadata)
	return u
}

// Names returns the names in alphabetical order.
func (u *UnknownMetadata) Names() []string { return slices.Sorted(maps.Keys(u.names)) }

// partGroup is the parts of one artifact or message that a buyer reads, with the metadata of the whole.
type partGroup struct {
	parts    sdk.ContentParts
	metadata map[string]any
}

// add adds the names in which the parts of one answer differ, or its artifacts.
func (u *UnknownMetadata) add(o *Options, groups []partGroup) {
	var ofParts, ofGroups []map[string]any
	for _, g := range groups {
		for _, p := range g.parts {
			ofParts = append(ofParts, withoutMarks(p.Metadata))
		}
		if len(g.parts) > 0 {
			ofGroups = append(ofGroups, withoutMarks(g.metadata))
		}
	}

	if u.names == nil {
		u.names = map[string]bool{}
	}
	for _, name := range slices.Concat(differingNames(ofParts), differingNames(ofGroups)) {
		u.names[truncate.WithEllipsis(o.Credentials.Text(name), maxName)] = true
	}
}

// withoutMarks returns the entries of a part's metadata that the node doesn't know.
func withoutMarks(metadata map[string]any) map[string]any {
	unknown := maps.Clone(metadata)
	maps.DeleteFunc(unknown, func(name string, value any) bool {
		_, known := readMark(name, value)
		return known
	})
	return unknown
}

// differingNames returns the names that don't have the same value in all of the metadata. A null is
// like no value.
func differingNames(all []map[string]any) (names []string) {
	first := map[string]string{}
	same := map[string]int{}
	for _, metadata := range all {
		for name, value := range metadata {
			if value == nil {
				continue
			}

			encoded := string(rawjson.MustMarshal(value))
			if same[name] == 0 {
				first[name] = encoded
			}
			if encoded == first[name] {
				same[name]++
			}
		}
	}

	for name, n := range same {
		if n < len(all) {
			names = append(names, name)
		}
	}
	return names
}

// partsRead returns the parts from which a buyer's answer, question or explanation is made.
func partsRead(state State, result sdk.SendMessageResult) []partGroup {
	if m, ok := result.(*sdk.Message); ok {
		return []partGroup{{parts: withoutWork(m.Parts, false)}}
	}

	task := result.(*sdk.Task)
	artifacts := slices.DeleteFunc(slices.Clone(task.Artifacts), func(a *sdk.Artifact) bool { return a == nil })
	said := lastMessage(task)
	switch {
	case state == Completed && len(artifacts) > 0:
		return artifactsRead(artifacts)
	case said != nil && state == InputRequired:
		return []partGroup{{parts: partsForCaller(said.Parts)}}
	case said != nil && state.Final():
		return []partGroup{{parts: withoutWork(said.Parts, false)}}
	}
	return nil
}

func artifactsRead(artifacts []*sdk.Artifact) (groups []partGroup) {
	var all []sdk.ContentParts
	for _, a := range artifacts {
		all = append(all, a.Parts)
	}

	for i, parts := range artifactsWithoutWork(all) {
		groups = append(groups, partGroup{parts, artifacts[i].Metadata})
	}
	return groups
}
