package runwatch

import (
	"cmp"
	"context"
	"mime"

	"github.com/nexixai/agentos/api/client"
)

// File is a file that comes with a message: its content, or the id of an earlier upload.
type File struct {
	ID        string `json:"file_id"`
	Name      string `json:"name"`
	MediaType string `json:"media_type"`
	Data      []byte `json:"data"`
}

// Input uploads the files of a message, and returns the message as the input of a run.
func Input(ctx context.Context, api *client.Client, text string, files []File) (client.Text, error) {
	if len(files) == 0 {
		return client.Text{Type: "text", Text: text}, nil
	}
	var content []client.InputPart
	for _, f := range files {
		if f.ID == "" {
			declared := ""
			if mediaType, parameters, _ := mime.ParseMediaType(f.MediaType); parameters["charset"] != "" {
				declared = mime.FormatMediaType(mediaType, parameters)
			}
			stored, err := api.CreateFileAs(ctx, cmp.Or(f.Name, "file"), declared, f.Data)
			if err != nil {
				return client.Text{}, err
			}
			f.ID = stored.ID
		}
		content = append(content, client.InputPart{Type: "file", FileID: f.ID})
	}
	if text != "" {
		content = append(content, client.InputPart{Type: "text", Text: text})
	}
	return client.Text{Type: "messages", Messages: []client.InputMessage{{Role: "user", Content: content}}}, nil
}
