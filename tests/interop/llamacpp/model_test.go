package llamacpp_test

import (
	"fmt"
	"slices"
	"strings"
)

// The test model has one block and one attention head, and its weights are set by hand. With greedy
// sampling it behaves as follows:
//
//   - If the prompt offers tools and has no tool result yet, it begins a tool call. The server's
//     grammar has to complete the call; without a grammar the call is garbled.
//   - Otherwise it answers with the greeting.
//   - Under a grammar it writes the shortest value that is allowed.
//
// Each byte of a prompt is one token.
const greeting = "Hello, world"

const width = 64

// row is an embedding, or a row of a weight matrix.
type row [width]float32

// The components of an embedding. Those after the last of them tell the characters apart.
const (
	constant     = iota // 1 for every token
	toolEvidence        // positive for a list of tools, negative for a tool result
	wantsTool           // the mean of toolEvidence over the prompt, which attention computes
	afterNewline        // a prompt ends with a newline
	afterHello
	firstFree
)

// chatTemplate allows one system message, at the beginning, as the templates of newer models do.
const chatTemplate = `
{%- if tools %}{{ '<|im_start|>system\n<tools>' }}
	{%- for tool in tools %}{{ tool | tojson }}{% endfor %}{{ '</tools><|im_end|>\n' }}
{%- endif %}
{%- for m in messages %}
	{%- if m.role == 'system' and not loop.first %}{{ raise_exception('Only the first message may be a system message.') }}{% endif %}
	{%- if m.role == 'tool' %}{{ '<|im_start|>user\n<tool_response>' + m.content + '</tool_response>' }}
	{%- else %}{{ '<|im_start|>' + m.role + '\n' }}{% if m.content %}{{ m.content }}{% endif %}
		{%- for call in m.tool_calls or [] %}
			{{- '<tool_call>{"name": "' + call.function.name + '", "arguments": ' }}
			{{- call.function.arguments | tojson }}{{ '}</tool_call>' }}
		{%- endfor %}
	{%- endif %}{{ '<|im_end|>\n' }}
{%- endfor %}
{%- if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}`

// The types of tokens.
const (
	normalToken      int32 = 1
	unknownToken     int32 = 2
	controlToken     int32 = 3
	userDefinedToken int32 = 4
	byteToken        int32 = 6
)

// vocabulary has the tokens with their embeddings, and the rows that give their logits.
type vocabulary struct {
	texts         []string
	types         []int32
	input, output []row
}

// add adds a token whose logit doesn't depend on the prompt.
func (v *vocabulary) add(text string, tokenType int32, logit float32) {
	in := row{constant: 1}
	in[firstFree+len(v.texts)%(width-firstFree)] = 0.5
	v.texts, v.types = append(v.texts, text), append(v.types, tokenType)
	v.input, v.output = append(v.input, in), append(v.output, row{constant: logit})
}

func (v *vocabulary) id(text string) int { return slices.Index(v.texts, text) }

func newVocabulary() *vocabulary {
	v := &vocabulary{}
	v.add("<unk>", unknownToken, -30)
	v.add("<s>", controlToken, -30)
	v.add("<|im_start|>", controlToken, -30)
	v.add("<|im_end|>", controlToken, 2)
	for b := range 256 {
		v.add(fmt.Sprintf("<0x%02X>", b), byteToken, -30)
	}
	v.add("▁", normalToken, -1) // a space
	for c := '!'; c <= '~'; c++ {
		// Characters that end a value come first.
		v.add(string(c), normalToken, float32(strings.IndexRune(`1,]}"`, c)+1)/10)
	}
	for _, text := range []string{
		"Hello", ", world", "<tools>", "</tools>", "<tool_call>", "</tool_call>", "<tool_response>", "</tool_response>",
	} {
		v.add(text, userDefinedToken, -2)
	}
	v.output[v.id("</tool_call>")][constant] = 0.45 // before all characters but the quote
	v.input[v.id("<tools>")][toolEvidence] = 1
	v.input[v.id("<tool_response>")][toolEvidence] = -4
	v.input[v.id("<0x0A>")][afterNewline] = 1
	v.input[v.id("Hello")][afterHello] = 1
	v.output[v.id("Hello")][afterNewline] = 12
	v.output[v.id(", world")][afterHello] = 12
	// After a newline this is just below "Hello", unless wantsTool is positive. Elsewhere it is far below.
	v.output[v.id("<tool_call>")] = row{constant: -1000, afterNewline: 1009.9, wantsTool: 1}
	return v
}

// modelFile returns the test model. An embedding model averages its tokens.
func modelFile(embedding bool) []byte {
	g, v := &gguf{}, newVocabulary()
	g.set("general.architecture", typeString, "llama")
	g.set("llama.context_length", typeUint32, uint32(65_536))
	g.set("llama.embedding_length", typeUint32, uint32(width))
	g.set("llama.feed_forward_length", typeUint32, uint32(width))
	g.set("llama.block_count", typeUint32, uint32(1))
	g.set("llama.attention.head_count", typeUint32, uint32(1))
	g.set("llama.attention.layer_norm_rms_epsilon", typeFloat32, float32(1e-5))
	if embedding {
		g.set("llama.pooling_type", typeUint32, uint32(1))
	}
	g.set("tokenizer.ggml.model", typeString, "llama")
	setArray(g, "tokenizer.ggml.tokens", typeString, v.texts)
	setArray(g, "tokenizer.ggml.token_type", typeInt32, v.types)
	setArray(g, "tokenizer.ggml.scores", typeFloat32, make([]float32, len(v.texts)))
	g.set("tokenizer.ggml.bos_token_id", typeUint32, uint32(v.id("<s>")))
	g.set("tokenizer.ggml.eos_token_id", typeUint32, uint32(v.id("<|im_end|>")))
	g.set("tokenizer.ggml.add_space_prefix", typeBool, false) // grammars fail to start with the default
	g.set("tokenizer.chat_template", typeString, chatTemplate)

	var ones row
	for i := range ones {
		ones[i] = 1
	}
	g.tensor("token_embd.weight", v.input...)
	g.tensor("output.weight", v.output...)
	for _, name := range []string{"output_norm", "blk.0.attn_norm", "blk.0.ffn_norm"} {
		g.tensor(name+".weight", ones)
	}
	// Queries and keys of zero make attention uniform.
	for _, name := range []string{"attn_q", "attn_k", "ffn_gate", "ffn_up", "ffn_down"} {
		g.tensor("blk.0."+name+".weight", make([]row, width)...)
	}
	values, output := make([]row, width), make([]row, width)
	values[toolEvidence][toolEvidence], output[wantsTool][toolEvidence] = 1, 1000
	g.tensor("blk.0.attn_v.weight", values...)
	g.tensor("blk.0.attn_output.weight", output...)
	return g.bytes()
}
