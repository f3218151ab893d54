package responses

import (
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/responsestore"
)

// DecodeWith decodes a request for which every stored response has this content.
func DecodeWith(body []byte, stored responsestore.Content) (models.Exchange, error) {
	x, o := &exchange{info: models.AnswerInfo{ID: "resp_new"}}, strictjson.Read(body)
	x.decode(o, &history{
		load: func(responsestore.Query) (responsestore.Content, error) { return stored, nil },
		hold: func(int64) error { return nil },
	})
	return x, o.Err()
}
