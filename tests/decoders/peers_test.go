package decoders_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
)

// peerRows returns the decoders of what peers and members send or answer.
func peerRows(t *testing.T) []row {
	peer := startPeer(t)
	return slices.Concat(operationRows(t, peer, "federation"), localOperationRows(t), eventRows(), []row{
		introductionRow(peer),
		messageRow[ledger.SyncResponse]("a ledger's response", func(data []byte) { _, _ = ledger.DecodeResponse(data) }),
		messageRow[receipt.Statement]("a statement", func(data []byte) { _, _ = receipt.DecodeStatement(string(data)) }),
		messageRow[receipt.Receipt]("a receipt", func(data []byte) { _, _ = receipt.DecodeReceipt(data) }),
		messageRow[offer.Page]("a page of offers", func(data []byte) { _, _, _ = offer.DecodePage(data, "tnt_a") }),
		messageRow[registry.Card]("a card", func(data []byte) { _, _ = introduction.DecodeCard(data, time.Now()) }),
		messageRow[introduction.Cards]("a list of cards", decodeInto[introduction.Cards](strictjson.Decode)),
		messageRow[run.Waiting]("a waiting run", decodeInto[run.Waiting](strictjson.DecodeTolerant)),
		messageRow[registry.PeerView]("the details of a refused poll", decodeInto[registry.PeerView](strictjson.Decode)),
		messageRow[registry.Info]("polled information", decodeInto[registry.Info](strictjson.Decode)),
		messageRow[registry.Capabilities]("polled capabilities", decodeCapabilities),
		messageRow[pairing.JoinResponse]("the response to a pairing", decodeInto[pairing.JoinResponse](strictjson.Decode)),
		messageRow[cluster.Request]("a member's request", decodeInto[cluster.Request](strictjson.DecodeTolerant)),
		messageRow[cluster.Response]("a member's response", decodeInto[cluster.Response](strictjson.DecodeTolerant)),
		joinResponseRow(),
		messageRow[[]file.Description]("the files of a result", func(data []byte) { file.Results("run_1", data) }),
	})
}

const introductionRoute = "POST " + introduction.MessagePath

// introductionRow returns the row of a signed message, whose payload is decoded before it is verified.
func introductionRow(peer *testNode) row {
	const size = introduction.MaxMessage * 2 / 3 // leaves room for base64
	inputs := fillAll([]string{`{"unknown":HOLE}`, `{"payload":HOLE}`, `{"signature":HOLE}`}, size)
	for _, in := range fill(`{"type":"request","unknown":HOLE}`, size) {
		envelope := `{"payload":"` + base64.StdEncoding.EncodeToString(in.data) + `"}`
		inputs = append(inputs, input{"a payload with " + in.name, []byte(envelope)})
	}

	return row{introductionRoute, inputs, func(t *testing.T, data []byte) {
		status, response := peer.send(t, introductionRoute, jsonType, data)
		if status != http.StatusBadRequest {
			t.Fatalf("got %d %.200s, want the message decoded and refused", status, response)
		}
	}, usualPerByte}
}

// localOperationRows returns a row for each operation of the cluster listener. It
// fails for an operation that it doesn't know.
func localOperationRows(t *testing.T) (rows []row) {
	decoders := map[string]func([]byte){
		"POST /v1/cluster:join":  func(data []byte) { _, _, _, _ = cluster.ReadJoin(data) },
		"POST /v1/cluster:init":  func(data []byte) { _, _ = cluster.ReadInit(data) },
		"POST /v1/cluster:setup": decodeInto[cluster.SetupRequest](strictjson.Decode),
	}
	for _, op := range readOperations(t) {
		if slices.Contains([]string{"", "federation", "socket"}, op.listener) { // the socket is only for the node's owner
			continue
		}

		decode := decoders[op.route]
		if decode == nil {
			t.Fatalf("%s on the listener %s has no row", op.route, op.listener)
		}
		rows = append(rows, row{op.route, op.inputs(), func(_ *testing.T, data []byte) { decode(data) }, usualPerByte})
	}
	return rows
}

// eventRows returns a row for each type of event that an executor may send, in a stream or by ingest.
// The payload of an accepted event is decoded as its readers do.
func eventRows() (rows []row) {
	head := event.Head{TenantID: "tnt_a", AgentID: "agt_a", RunID: "run_1"}
	for _, kind := range relayedTypes {
		empty, _ := (&event.Envelope{Type: kind, Payload: []byte("{}")}).Decoded()
		complete := rawPayload(empty)

		var envelopes []string
		for _, template := range append(typeTemplates(reflect.TypeOf(empty), 4), `{"unknown":HOLE}`) {
			draft := event.Draft{ID: "evt_1", Type: kind, Payload: []byte(mergeObjects(template, complete))}
			envelopes = append(envelopes, string(event.AppendEnvelope(nil, &head, &draft, 1, time.Now())))
		}

		rows = append(rows, row{string(kind), fillAll(envelopes, requestSize), func(_ *testing.T, data []byte) {
			view, _, err := event.CheckRelayed(data, &head, 0, head.TenantID)
			if err != nil {
				return
			}
			if kind.Final() {
				_, _ = run.DecodeOutcome(view.Payload)
			} else {
				_, _ = (&event.Envelope{Type: kind, Payload: view.Payload}).Decoded()
			}
		}, eventPerByte})
	}
	return rows
}

// eventPerByte allows for the error that encoding/json makes for each item of a wrong type.
const eventPerByte = 220

var relayedTypes = []event.Type{
	event.RunStarted, event.StepStarted, event.StepCompleted, event.ToolCallRequested, event.ToolCallCompleted,
	event.ToolCallDecided, event.ToolCallAnswered, event.RunWaiting, event.ModelRequested, event.ModelCompleted,
	event.RunForwarded, event.RunExtended, event.CancelRequested, event.RunCompleted, event.RunFailed, event.RunCanceled,
}

// rawPayload returns the fields of an empty payload, with an empty list for each list that is required.
func rawPayload(empty any) (fields map[string]json.RawMessage) {
	raw, _ := payload.Encode(empty)
	raw = []byte(strings.ReplaceAll(string(raw), `calls":null`, `calls":[]`))
	_ = json.Unmarshal(raw, &fields) // it was just encoded
	return fields
}

// mergeObjects adds the fields to a template that has one field of its own.
func mergeObjects(template string, fields map[string]json.RawMessage) string {
	merged := strings.TrimSuffix(template, "}")
	for name, value := range fields {
		if !strings.HasPrefix(template, `{"`+name+`"`) {
			merged += `,"` + name + `":` + string(value)
		}
	}
	return merged + "}"
}

func decodeCapabilities(data []byte) {
	var reported registry.Reported
	if strictjson.Decode(data, &reported) == nil {
		reported.Usable()
	}
}

// decodeInto returns a function that decodes a T.
func decodeInto[T any](decode func([]byte, any) error) func([]byte) {
	return func(data []byte) { _ = decode(data, new(T)) }
}

// joinResponseRow has the bound of events, because its keys also get an error for each item of a wrong type.
func joinResponseRow() row {
	r := messageRow[cluster.JoinResponse]("the response to a join", decodeInto[cluster.JoinResponse](strictjson.DecodeTolerant))
	r.perByte = eventPerByte
	return r
}

// messageRow returns the row of a message of type T, with each of its lists and maps filled.
func messageRow[T any](name string, decode func([]byte)) row {
	inputs := fillAll(append(typeTemplates(reflect.TypeFor[T](), 5), `{"unknown":HOLE}`), requestSize)
	return row{name, inputs, func(_ *testing.T, data []byte) { decode(data) }, usualPerByte}
}

// typeTemplates is templates for a Go type.
func typeTemplates(t reflect.Type, depth int) (all []string) {
	if depth == 0 {
		return nil
	}

	switch t.Kind() {
	case reflect.Pointer:
		return typeTemplates(t.Elem(), depth)
	case reflect.Map, reflect.Interface:
		return []string{hole}
	case reflect.Slice:
		for _, inner := range typeTemplates(t.Elem(), depth-1) {
			all = append(all, "["+inner+"]")
		}
		return append(all, hole)
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" || name == "-" {
				continue
			}
			for _, inner := range typeTemplates(field.Type, depth-1) {
				all = append(all, `{"`+name+`":`+inner+`}`)
			}
		}
	}
	return all
}
