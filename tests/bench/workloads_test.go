package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The rows are named by the size of their calls, and no message of a call may repeat an earlier one.
func TestChatBody(t *testing.T) {
	for _, size := range []int{1_000, 93_000, 600_000} {
		body := chatBody("m", size)
		var request struct{ Messages []json.RawMessage }
		if err := json.Unmarshal([]byte(body), &request); err != nil || len(body) < size*95/100 || len(body) > size*105/100 {
			t.Errorf("size %d: %d bytes, %v", size, len(body), err)
		}
		for i, m := range request.Messages {
			if !strings.Contains(string(m), saltMark) {
				t.Errorf("size %d: message %d has no salt", size, i)
			}
		}
	}
}

// A loop that ended early would be measured as a cheap one.
func TestFakeModels_Loop(t *testing.T) {
	server := httptest.NewServer(new(fakeModels).handler())
	defer server.Close()
	for results, want := range map[int]string{0: "tool_calls", loopTurns - 1: "tool_calls", loopTurns: "stop"} {
		request := `{"model":"loop","tools":[{"function":{"name":"echo"}}],"messages":[{}` +
			strings.Repeat(`,{"role":"tool"}`, results) + `]}`
		response, err := http.Post(server.URL+"/v1/chat/completions", "application/json", strings.NewReader(request))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if !json.Valid(body) || field(body, `"finish_reason":"`) != want || want != "stop" && len(body) < loopBytes {
			t.Errorf("after %d results: %.300s", results, body)
		}
	}
}
