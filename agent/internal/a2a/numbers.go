package a2a

import (
	"bytes"
	"cmp"
	"encoding/json"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// sentResult has the data parts of a response of version 1.0. The result is at the top or in the field
// result, and in either place it may be wrapped in the field task or message.
type sentResult struct {
	Result, Task, Message *sentResult

	sentParts
	Status             struct{ Message sentParts }
	Artifacts, History []sentParts
}

// sentParts is a message or an artifact.
type sentParts struct {
	Parts []struct{ Data json.RawMessage }
}

// restoreNumbers gives the data parts of a result the digits that the response has. The SDK decodes
// every number into a float64 (Part.UnmarshalJSON in a2a-go 2.7.0).
func restoreNumbers(result sdk.SendMessageResult, response []byte) {
	sent := new(sentResult)
	_ = json.Unmarshal(response, sent) // the SDK has accepted the fields that matter
	sent = cmp.Or(sent.Result, sent)
	sent = cmp.Or(sent.Task, sent.Message, sent)

	task, isTask := result.(*sdk.Task)
	if !isTask {
		sent.restore(result.(*sdk.Message).Parts)
		return
	}

	if task.Status.Message != nil {
		sent.Status.Message.restore(task.Status.Message.Parts)
	}
	for i := range min(len(task.Artifacts), len(sent.Artifacts)) {
		if task.Artifacts[i] != nil {
			sent.Artifacts[i].restore(task.Artifacts[i].Parts)
		}
	}
	for i := range min(len(task.History), len(sent.History)) {
		if task.History[i] != nil {
			sent.History[i].restore(task.History[i].Parts)
		}
	}
}

// restore decodes the data again. It doesn't keep the bytes, because protobuf writes fields in any order,
// and the digest of a question must be the same in each response.
func (s sentParts) restore(parts sdk.ContentParts) {
	for i := range min(len(parts), len(s.Parts)) {
		if parts[i] == nil || parts[i].Data() == nil {
			continue
		}

		var data sdk.Data
		decoder := json.NewDecoder(bytes.NewReader(s.Parts[i].Data))
		decoder.UseNumber()
		if decoder.Decode(&data.Value) == nil {
			parts[i].Content = data
		}
	}
}
