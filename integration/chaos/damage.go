package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// damage flips a bit, zeroes a page or cuts off the end of a random file of a state directory, and
// describes that. It returns an empty text if it found no data.
func damage(random *rand.Rand, dir string) (what string, err error) {
	var files []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() { // a running instance removes files meanwhile
			files = append(files, path)
		}
		return nil
	})
	for _, i := range random.Perm(len(files)) {
		if what, err = damageFile(random, files[i]); what != "" || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return what + " of " + files[i][len(dir)+1:], err
		}
	}
	return "", nil
}

func damageFile(random *rand.Rand, path string) (string, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	// Logs are large sparse files, whose data is at the beginning.
	data, err := io.ReadAll(io.LimitReader(f, 4<<20))
	if data = bytes.TrimRight(data, "\x00"); err != nil || len(data) == 0 {
		return "", err
	}
	const page = 4096
	at := random.IntN(len(data))
	switch random.IntN(3) {
	case 0:
		_, err = f.WriteAt([]byte{data[at] ^ 1<<random.IntN(8)}, int64(at))
		return fmt.Sprint("a flipped bit at ", at), err
	case 1:
		at -= at % page
		_, err = f.WriteAt(make([]byte, min(page, len(data)-at)), int64(at))
		return fmt.Sprint("a page of zeros at ", at), err
	}
	return fmt.Sprint("a cut at ", at), f.Truncate(int64(at))
}
