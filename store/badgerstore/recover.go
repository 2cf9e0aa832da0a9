package badgerstore

import "errors"

// OpenOrWipe is Open, except that it removes a damaged database and returns an empty store.
func OpenOrWipe(dir string, cfg Config) (*Store, error) {
	s, err := Open(dir, cfg)
	if !errors.Is(err, ErrCorrupt) {
		return s, err
	}
	cfg = cfg.withDefaults()
	if err := cfg.BeforeWipe(err.Error()); err != nil {
		return nil, err
	}
	cfg.Logger.Warn("the local store is damaged; it is removed and read from its topic", "error", err)
	if err := Wipe(dir); err != nil {
		return nil, err
	}
	opened := Opened{Wiped: true, Damaged: true, Reason: err.Error()}
	if s, err = Open(dir, cfg); err == nil {
		s.opened = opened
	}
	return s, err
}
