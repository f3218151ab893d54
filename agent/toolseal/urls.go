package toolseal

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/urlkey"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

type sealURLArgs struct {
	RecordKey string `json:"record_key"`
	// Expected is the digest of the URL that was sealed.
	Expected []byte        `json:"expected"`
	URL      urlkey.Stored `json:"url"`
}

// evalSealURL changes nothing else of the record, and leaves one that has got another URL meanwhile.
func evalSealURL(tx storage.Tx, a sealURLArgs) (none struct{}, err error) {
	raw, err := tx.Get(a.RecordKey)
	if err != nil || !slices.Equal(urlDigest(urlOf(raw)), a.Expected) {
		return none, err
	}

	members, err := rawjson.Members(raw)
	if err != nil {
		return none, err
	}

	members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == "url" })
	sealed, _ := rawjson.Members(rawjson.MustMarshal(a.URL)) // a struct encodes as an object
	tx.Set(a.RecordKey, rawjson.Object(append(members, sealed...)))
	return none, nil
}

func urlDigest(address string) []byte {
	sum := sha256.Sum256([]byte(address))
	return sum[:]
}

// urlOf returns the URL of a stored record, which is empty if the record is missing or damaged.
func urlOf(record []byte) string {
	var stored urlkey.Stored
	_ = json.Unmarshal(record, &stored)
	return stored.URL
}

// sealURLs seals the URLs of the records in Options.URLRecords, and reports whether none has failed.
func (s *sealer) sealURLs(ctx context.Context, tenantIDs []string) (complete bool, err error) {
	unsealed := map[string]string{} // by the record's key
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		if isOn, err := feature.SealedURLs.IsOn(r); !isOn {
			return err
		}

		for _, prefix := range s.o.URLRecords(tenantIDs) {
			err := r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
				if address := urlOf(raw); urlkey.HasKey(address) {
					unsealed[strings.Clone(key)] = address
				}
				return true
			})
			if err != nil {
				return err
			}
		}
		return nil
	})

	complete = err == nil
	for key, address := range unsealed {
		if !s.task.Try(key, func() error { return s.sealURL(ctx, key, address) }) {
			complete = false
		}
	}
	return complete, err
}

func (s *sealer) sealURL(ctx context.Context, recordKey, address string) error {
	sealed, err := urlkey.Stored{}.Replace(s.o.Seal, recordKey, address)
	if err != nil {
		return err
	}

	args := sealURLArgs{RecordKey: recordKey, Expected: urlDigest(address), URL: sealed}
	_, _, err = s.o.Commands.sealURL.Do(ctx, s.o.Store, "", args)
	return err
}
