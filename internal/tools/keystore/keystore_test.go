package keystore

import (
	"strings"
	"testing"
)

// The tests of internal/tools/setup use each format in a handshake.
func FuzzErrorsShowNoContent(f *testing.F) {
	for _, kind := range []string{"CERTIFICATE", "PRIVATE KEY", "ENCRYPTED PRIVATE KEY"} {
		f.Add("-----BEGIN " + kind + "-----madeup00-----END")
	}
	f.Add("\xfe\xed\xfe\xed\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x02\x00\x06madeup")
	f.Fuzz(func(t *testing.T, data string) {
		s, err := Read([]byte(data), "madeup", "")
		if err == nil {
			_, err = s.Identity()
		}
		if err == nil || strings.Contains(err.Error(), "madeup") {
			t.Errorf("got %v", err)
		}
	})
}
