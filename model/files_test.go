package model_test

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
)

// shelf has files by their ids. Its contents are as long as their descriptions say only for texts.
type shelf map[string]model.File

func (s shelf) Describe(_ context.Context, _, fileID string) (model.File, error) {
	f, ok := s[fileID]
	if !ok {
		return f, fault.New(fault.NotFound, "There is no such file.")
	}
	f.ID, f.Data = fileID, nil
	return f, nil
}

func (s shelf) Load(_ context.Context, _, fileID string) ([]byte, error) { return s[fileID].Data, nil }

// TestGateway_Files: the latest message gets all of its files, or the call is refused. Of the earlier ones, the latest go along as far as there is
// room, and the model is told of the others. Policy reads what is text.
func TestGateway_Files(t *testing.T) {
	t.Parallel()
	files := shelf{
		"mail":  {Name: "mail.txt", MediaType: "text/plain", Bytes: 20, Data: []byte("From bob@example.com\n")},
		"photo": {Name: "photo.png", MediaType: "image/png", Bytes: 12 << 20, Data: []byte("photo")},
		"scan":  {Name: "scan.pdf", MediaType: "application/pdf", Bytes: 12 << 20, Data: []byte("scan")},
	}
	var got []model.Message
	far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		got = req.Messages
		return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}, FinishReason: "stop"}, nil
	}}
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}, Files: files})
	user := func(text string, ids ...string) model.Message {
		m := model.Message{Role: "user", Content: text}
		for _, id := range ids {
			m.Files = append(m.Files, model.File{ID: id})
		}
		return m
	}
	ask := func(messages ...model.Message) error {
		got = nil
		_, err := g.Chat(t.Context(), modeltest.Caller(), &model.ChatRequest{ModelRef: "far/m", Messages: messages}, nil)
		return err
	}

	if err := ask(user("First.", "photo", "deleted"), model.Message{Role: "assistant", Content: "Yes."}, user("Second.", "mail", "scan")); err != nil {
		t.Fatal(err)
	}
	want := []string{"[The file \"photo.png\" was here.]\n\n[A file was here, which has been deleted.]\n\nFirst.", "Yes.", "The file \"mail.txt\":\n\nFrom [REDACTED:email]\n\nSecond."}
	var texts []string
	for _, m := range got {
		texts = append(texts, m.Content)
	}
	if diff := cmp.Diff(want, texts); diff != "" {
		t.Error(diff)
	}
	if f := got[2].Files; len(got[0].Files) > 0 || len(f) != 1 || string(f[0].Data) != "scan" || f[0].Name != "scan.pdf" {
		t.Errorf("the model gets %+v and %+v", got[0].Files, f)
	}

	for code, message := range map[fault.Code]model.Message{fault.NotFound: user("x", "deleted"), fault.PayloadTooLarge: user("x", "photo", "scan")} {
		if err := ask(message); !fault.Is(err, code) || got != nil {
			t.Errorf("%v, want %s; the model got %v", err, code, got)
		}
	}
	if err := ask(user("Only this.", strings.Fields(strings.Repeat("mail ", model.MaxFiles+1))...)); !fault.Is(err, fault.PayloadTooLarge) {
		t.Errorf("%d files: %v", model.MaxFiles+1, err)
	}
}

// brokenShelf counts its loads, which fail.
type brokenShelf struct {
	shelf
	loads int
}

func (s *brokenShelf) Load(context.Context, string, string) ([]byte, error) {
	s.loads++
	return nil, fault.New(fault.Unavailable, "The storage of files is unavailable.")
}

// A call doesn't wait for the storage of files once for each model.
func TestGateway_FilesUnavailable(t *testing.T) {
	t.Parallel()
	files := &brokenShelf{shelf: shelf{"photo": {MediaType: "image/png", Bytes: 1}}}
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{says("a", "a"), says("b", "b")}, Files: files})
	req := modeltest.Say("x")
	req.Messages[0].Files = []model.File{{ID: "photo"}}
	if _, err := g.Chat(t.Context(), modeltest.Caller(), req, nil); !fault.Is(err, fault.Unavailable) || files.loads != 1 {
		t.Errorf("%v after %d loads", err, files.loads)
	}
}
