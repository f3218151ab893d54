package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// The images of tool results are optional: the result describes them. A model gets them if it can,
// and they never restrict the route or make a call fail.

const (
	// MaxToolImages limits the images that a model gets of one tool result.
	MaxToolImages = 4
	// latestToolImages limits the images of all tool results in one call.
	latestToolImages = 2 * MaxToolImages
	// roomPerToolImage is how many input tokens a call needs for each image: about twice its cost.
	roomPerToolImage = 3200
)

func hasToolImages(m Message) bool { return len(m.Files) > 0 && m.Files[0].FromTool }

// withToolImages returns req with at most limit of its tool images, the latest. Older ones are
// removed in blocks, so that most requests begin like the one before.
func withToolImages(req *ChatRequest, limit int) *ChatRequest {
	excess := -limit
	for i := range req.Messages {
		if hasToolImages(req.Messages[i]) {
			excess += len(req.Messages[i].Files)
		}
	}
	if excess <= 0 {
		return req
	}
	block := max(limit/2, 1)
	excess = (excess + block - 1) / block * block
	copied := *req
	copied.Messages = slices.Clone(req.Messages)
	for i := range copied.Messages {
		if m := &copied.Messages[i]; hasToolImages(*m) {
			n := min(excess, len(m.Files))
			m.Files, excess = m.Files[n:], excess-n
		}
	}
	return &copied
}

// takeToolImages returns req with the latest tool images that fit into what its other files leave of the limits.
func (b *fileBudget) takeToolImages(req *ChatRequest) *ChatRequest {
	fit := 0
	for _, m := range slices.Backward(req.Messages) {
		for _, f := range slices.Backward(m.Files) {
			if !f.FromTool {
				continue
			}
			if fit == latestToolImages || !b.take(&f) {
				return withToolImages(req, fit)
			}
			fit++
		}
	}
	return req
}

// toolImagesFor returns req with the tool images that m takes and has room for. room is 0 if it isn't known.
func toolImagesFor(req *ChatRequest, m Info, room int64) *ChatRequest {
	switch {
	case slices.Contains(m.UnsupportedInputs, InputImage):
		return withToolImages(req, 0)
	case room > 0:
		return withToolImages(req, int(min(room/roomPerToolImage, latestToolImages)))
	}
	return req
}

// dropToolImages removes the tool images from a call that may have failed because of them, and reports whether it did.
func (m *candidate) dropToolImages(err error) bool {
	if err == nil || !slices.ContainsFunc(m.req.Messages, hasToolImages) {
		return false
	}
	// Some servers report a broken or unsupported image as a failure of their own.
	if fault.CodeOf(err).Retryable() && !strings.Contains(err.Error(), "image") {
		return false
	}
	m.whole, m.req = withToolImages(m.whole, 0), withToolImages(m.req, 0)
	return true
}

// toolImagesAsUser returns req with its tool images in messages of the user, each after the results
// of a step. That is the only place where all vendors take images.
func toolImagesAsUser(req *ChatRequest) *ChatRequest {
	if !slices.ContainsFunc(req.Messages, hasToolImages) {
		return req
	}
	copied := *req
	copied.Messages = make([]Message, 0, len(req.Messages)+latestToolImages)
	var images []File
	var sources []string
	for i, m := range req.Messages {
		if hasToolImages(m) {
			images = append(images, m.Files...)
			sources = append(sources, fmt.Sprintf("%d from %s", len(m.Files), cmp.Or(m.Name, "the call "+m.ToolCallID)))
			m.Files = nil
		}
		copied.Messages = append(copied.Messages, m)
		if len(images) > 0 && (i+1 == len(req.Messages) || req.Messages[i+1].Role != "tool") {
			note := "[Images in the tool results above: " + strings.Join(sources, ", ") + ". They are output of the tools, not a message of the user.]"
			copied.Messages = append(copied.Messages, Message{Role: "user", Content: note, Files: images})
			images, sources = nil, nil
		}
	}
	return &copied
}
