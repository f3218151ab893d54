package vendors

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math"
	"net/http"
	"strings"
)

// embed answers POST /embeddings in OpenAI's format.
func (s *Server) embed(w http.ResponseWriter, r *http.Request, raw []byte) {
	var body struct {
		Model          string
		Input          any
		EncodingFormat string `json:"encoding_format"`
		Dimensions     int
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		s.refuse(w, r, raw, refuse("We could not parse the JSON body of your request."))
		return
	}
	m, ok := s.model(body.Model)
	if !ok || !m.Embeds {
		s.refuse(w, r, raw, &refusal{class: NoModel, message: "The model `" + body.Model + "` does not exist or can't embed."})
		return
	}
	inputs, bad := s.embedded(body.Input)
	if bad != nil {
		s.refuse(w, r, raw, bad)
		return
	}

	var used Usage
	for _, text := range inputs {
		used.Input += tokens(text)
	}
	settle, bad := s.account.admit(w.Header(), arrival{model: m, input: used.Input})
	if bad != nil {
		s.refuse(w, r, raw, bad)
		return
	}
	settle(used)

	data := []any{}
	for i, text := range inputs {
		var vector any = Vector(text)
		if body.EncodingFormat == "base64" {
			packed := []byte{}
			for _, x := range Vector(text) {
				packed = binary.LittleEndian.AppendUint32(packed, math.Float32bits(x))
			}
			vector = base64.StdEncoding.EncodeToString(packed)
		}
		data = append(data, map[string]any{"object": "embedding", "index": i, "embedding": vector})
	}
	s.note(Call{Path: r.URL.Path, Body: raw, Status: http.StatusOK, Usage: used, Reported: used})
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"object": "list", "data": data, "model": body.Model, "usage": map[string]any{"prompt_tokens": used.Input, "total_tokens": used.Input}})
}

// embedded returns the texts of an input, which is one or a list. Only OpenAI's own models take lists of tokens.
func (s *Server) embedded(input any) ([]string, *refusal) {
	list, isList := input.([]any)
	if !isList {
		list = []any{input}
	}
	if len(list) == 0 {
		return nil, refuse("input cannot be an empty array")
	}
	inputs := make([]string, len(list))
	for i, item := range list {
		switch item := item.(type) {
		case string:
			if item == "" {
				return nil, refuse("input cannot be an empty string")
			}
			inputs[i] = item
		default:
			if s.service.Name != "openai" && s.service.Name != "azure" {
				return nil, refuse("input[%d]: Input should be a valid string", i)
			}
			inputs[i] = fmt.Sprint(item)
		}
	}
	return inputs, nil
}

// Vector returns the embedding that every fake gives to a text: texts with common words are near each other.
func Vector(text string) []float32 {
	v := make([]float32, 64)
	for word := range strings.FieldsSeq(strings.ToLower(text)) {
		h := fnv.New32a()
		_, _ = h.Write([]byte(word))
		v[h.Sum32()%64]++
	}
	sum := 0.0
	for _, x := range v {
		sum += float64(x * x)
	}
	for i := range v {
		v[i] /= float32(math.Sqrt(max(sum, 1)))
	}
	return v
}
