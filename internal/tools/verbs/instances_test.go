//go:build scenarios

package verbs

import "testing"

func FuzzInstanceURL(f *testing.F) {
	for text, want := range map[string]string{
		" pod:8080\n": "http://pod:8080", ":8080": "http://localhost:8080", "HTTPS://[::1]:1/": "https://[::1]:1",
		"http://pod/shop/kolk/#/tasks": "http://pod/shop", "http://pod/kolk": "http://pod/kolk",
		"ftp://pod": "", "pod?token=a": "", "a:b@pod": "", "http://": "",
	} {
		if got, _ := baseURL(text, false); got != want {
			f.Errorf("%q gives %q, want %q", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if base, err := baseURL(text, false); err == nil {
			if again, err := baseURL(base, true); again != base {
				t.Errorf("%q gives %q, and that %q, %v", text, base, again, err)
			}
		}
	})
}
