package statedir

import (
	"encoding/json/v2"
	"os"
	"path/filepath"
)

// memberFile is the content of the file "member".
type memberFile struct {
	Member string `json:"member"`
	Lock   lockID `json:"lock"`
}

// lockID tells a lock file from its copies, and from the same file as another machine sees it.
type lockID struct {
	Boot   string `json:"boot"` // empty if the lock cannot be identified
	Device uint64 `json:"device"`
	Inode  uint64 `json:"inode"`
}

// SetMember stores the id that this process has in its group. The file needs no sync, because it is
// void after a reboot.
func (d *Dir) SetMember(id string) error {
	if d.lockID.Boot == "" {
		return nil
	}
	text, err := json.Marshal(memberFile{Member: id, Lock: d.lockID})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(d.path, "member"), text, 0o600)
}

// Predecessor returns the member id of the last process that held this very lock, and so has ended.
// It is empty in a copied directory, whose original may still be in use. Call it before SetMember.
func (d *Dir) Predecessor() string {
	if d.lockID.Boot == "" {
		return ""
	}
	text, err := os.ReadFile(filepath.Join(d.path, "member"))
	if err != nil {
		return ""
	}
	var stored memberFile
	err = json.Unmarshal(text, &stored)
	if err != nil || stored.Lock != d.lockID {
		return ""
	}
	return stored.Member
}
