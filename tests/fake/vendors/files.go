package vendors

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
)

// File is an image or a document that a model got.
type File struct {
	MediaType, Name string
	Content         []byte
}

// documentParts are the types of the parts in which services with OpenAI's format take PDFs. All others take none.
var documentParts = map[string]string{"openai": "file", "azure": "file", "openrouter": "file", "gemini": "image_url", "mistral": "document_url"}

// attach adds a file to the request, or refuses what the service or the model doesn't take.
func (r *request) attach(f File, encoded string) *refusal {
	if !slices.Contains([]string{"image/png", "image/jpeg", "image/gif", "image/webp", "application/pdf"}, f.MediaType) {
		return refuse("Invalid file type: %q.", f.MediaType)
	}
	if r.model.Blind && f.MediaType != "application/pdf" {
		return refuse("Invalid content type. Images are only supported by certain models.")
	}
	content, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(content) == 0 {
		return refuse("Invalid base64 data.")
	}
	signature := map[string]string{"image/png": "\x89PNG", "image/jpeg": "\xff\xd8", "application/pdf": "%PDF"}[f.MediaType]
	if !bytes.HasPrefix(content, []byte(signature)) {
		return refuse("The file was specified using the %s media type, but it appears to be another.", f.MediaType)
	}
	f.Content = content
	r.files = append(r.files, f)
	return nil
}

// attachPart reads a part in OpenAI's format that isn't a text.
func (r *request) attachPart(part any) *refusal {
	kind, _ := at(part, "type").(string)
	url, _ := at(part, kind, "url").(string)
	name, _ := at(part, kind, "filename").(string)
	switch text, plain := at(part, kind).(string); {
	case kind == "file":
		url, _ = at(part, kind, "file_data").(string)
	case plain && r.service.Name == "mistral":
		url = text
	}
	head, encoded, ok := strings.Cut(url, ";base64,")
	mediaType, isData := strings.CutPrefix(head, "data:")
	wanted := "image_url"
	if mediaType == "application/pdf" {
		wanted = documentParts[r.service.Name]
	}
	if !ok || !isData || kind != wanted || kind == "file" && name == "" {
		return refuse("Invalid value: '%s'. It doesn't hold %s.", kind, mediaType)
	}
	return r.attach(File{MediaType: mediaType, Name: name}, encoded)
}

// attachBlock reads an image or a document in the format of Anthropic's Messages.
func (r *request) attachBlock(block any) *refusal {
	kind, _ := at(block, "type").(string)
	mediaType, _ := at(block, "source", "media_type").(string)
	encoded, _ := at(block, "source", "data").(string)
	title, _ := at(block, "title").(string)
	if at(block, "source", "type") != "base64" || (kind == "document") != (mediaType == "application/pdf") {
		return refuse("%s.source: Input should be base64 of a matching media_type", kind)
	}
	return r.attach(File{MediaType: mediaType, Name: title}, encoded)
}

// attachMedia reads an image or a document in the format of Converse.
func (r *request) attachMedia(kind string, media any) *refusal {
	format, _ := at(media, "format").(string)
	encoded, _ := at(media, "source", "bytes").(string)
	name, _ := at(media, "name").(string)
	mediaType := "image/" + format
	if kind == "document" {
		mediaType = "application/" + format
		if name == "" || strings.Contains(name, "  ") || strings.ContainsFunc(name, func(c rune) bool {
			return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune(" -()[]", c))
		}) {
			return refuse("The document file name can only contain alphanumeric characters, whitespace characters, hyphens, parentheses, and square brackets.")
		}
		if slices.ContainsFunc(r.files, func(f File) bool { return f.Name == name }) {
			return refuse("Duplicate document names: %s", name)
		}
	}
	return r.attach(File{MediaType: mediaType, Name: name}, encoded)
}
