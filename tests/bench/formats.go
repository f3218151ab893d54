package main

import (
	"encoding/json"
	"fmt"
	"strings"
)

// wireFormat is a model API beside chat completions. body translates a chat completion into it.
type wireFormat struct {
	name, path string
	body       func(*chatCompletion) string
}

func wireFormats() []wireFormat {
	return []wireFormat{
		{"Messages", "/v1/messages", (*chatCompletion).asMessages},
		{"Responses", "/v1/responses", (*chatCompletion).asResponses},
		{"stored Responses", "/v1/responses", (*chatCompletion).asStoredResponses},
	}
}

// formats compares the CPU time of calls in other wire formats with that of the same chat completion.
func (b *bench) formats() {
	s := b.subjects(1)[0]
	for _, size := range []int{1, 93, 600} {
		chatOrder := b.chatOrder(s.tenant.Addr(), s.tenant.Key, "fake/"+chatModel, size)
		var request chatCompletion
		b.check(json.Unmarshal([]byte(chatOrder.Body), &request))
		var chat []float64
		cpu := map[string][]float64{}
		for range b.rounds {
			_, each := b.costing(chatOrder, s.pids()...)
			chat = append(chat, each)
			for _, f := range wireFormats() {
				o := chatOrder
				o.Path, o.Body = f.path, f.body(&request)
				_, each := b.costing(o, s.pids()...)
				cpu[f.name] = append(cpu[f.name], each)
			}
		}
		for _, f := range wireFormats() {
			b.table.add(fmt.Sprintf("%s call of %d KB, c=16: CPU", f.name, size), "ms", cpu[f.name], chat, "chat completion")
		}
	}
}

// chatCompletion is a request that chatBody has written. Texts remain encoded.
type chatCompletion struct {
	Model json.RawMessage
	Tools []struct {
		Function struct{ Name, Description, Parameters json.RawMessage }
	}
	Messages []struct {
		Role    string
		Content json.RawMessage
		CallID  string `json:"tool_call_id"`
		Calls   []struct {
			ID       string
			Function struct{ Name, Arguments string }
		} `json:"tool_calls"`
	}
}

// asMessages returns the request in Anthropic's format.
func (c *chatCompletion) asMessages() string {
	var tools, messages []string
	for _, t := range c.Tools {
		f := t.Function
		tools = append(tools, fmt.Sprintf(`{"name":%s,"description":%s,"input_schema":%s}`, f.Name, f.Description, f.Parameters))
	}
	system := json.RawMessage("null")
	for _, m := range c.Messages {
		switch m.Role {
		case "system":
			system = m.Content
		case "assistant":
			call := m.Calls[0]
			messages = append(messages, fmt.Sprintf(
				`{"role":"assistant","content":[{"type":"tool_use","id":%q,"name":%q,"input":%s}]}`,
				call.ID, call.Function.Name, call.Function.Arguments))
		case "tool":
			messages = append(messages, fmt.Sprintf(
				`{"role":"user","content":[{"type":"tool_result","tool_use_id":%q,"content":%s}]}`, m.CallID, m.Content))
		default:
			messages = append(messages, fmt.Sprintf(`{"role":"user","content":%s}`, m.Content))
		}
	}
	return fmt.Sprintf(`{"model":%s,"max_tokens":4096,"system":%s,"tools":[%s],"messages":[%s]}`,
		c.Model, system, strings.Join(tools, ","), strings.Join(messages, ","))
}

// asResponses returns the request in the Responses format. Like a chat completion, it stores nothing.
func (c *chatCompletion) asResponses() string {
	var tools, items []string
	for _, t := range c.Tools {
		f := t.Function
		tools = append(tools, fmt.Sprintf(
			`{"type":"function","name":%s,"description":%s,"parameters":%s}`, f.Name, f.Description, f.Parameters))
	}
	for _, m := range c.Messages {
		switch m.Role {
		case "assistant":
			call := m.Calls[0]
			items = append(items, fmt.Sprintf(`{"type":"function_call","call_id":%q,"name":%q,"arguments":%q}`,
				call.ID, call.Function.Name, call.Function.Arguments))
		case "tool":
			items = append(items, fmt.Sprintf(`{"type":"function_call_output","call_id":%q,"output":%s}`, m.CallID, m.Content))
		default:
			items = append(items, fmt.Sprintf(`{"role":%q,"content":%s}`, m.Role, m.Content))
		}
	}
	return fmt.Sprintf(`{"model":%s,"store":false,"tools":[%s],"input":[%s]}`,
		c.Model, strings.Join(tools, ","), strings.Join(items, ","))
}

func (c *chatCompletion) asStoredResponses() string {
	return strings.Replace(c.asResponses(), `"store":false`, `"store":true`, 1)
}
