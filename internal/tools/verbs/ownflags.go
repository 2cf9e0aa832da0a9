package verbs

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// claim says who gets the value of a flag if the program has declared one of the same name.
type claim int

const (
	// programsAlone is the claim of every flag that releasedflags.go does not list. A program that
	// is older than the flag must not notice it.
	programsAlone claim = iota
	// programsAndKolks is the claim of a flag that 0.5.0 has added. Programs of 0.4.0 need the value
	// in their own flag, and those of 0.5.0 in kolk's, so both get it. If only one of the two flags
	// takes a value, they cannot share a command line, and the program's wins.
	programsAndKolks
	// kolks is the claim of a flag that is as old as its command.
	kolks
)

// claimOf returns the claim of a flag. path is that of its command, or ofAllCommands.
func claimOf(path, name string, hasOwnMain bool) claim {
	isIn := func(list map[string]string) bool { return slices.Contains(strings.Fields(list[path]), name) }
	switch {
	case isIn(firstFlags):
		return kolks
	case !isIn(flagsAddedIn050):
		return programsAlone
	case hasOwnMain: // 0.4.0 had no such programs
		return kolks
	}
	return programsAndKolks
}

// laterFlag is a flag of kolk that is newer than its command.
type laterFlag struct {
	*pflag.Flag
	claim claim
	sets  []*pflag.FlagSet // that have the flag
}

// laterFlags has, by name, the flags that give way to those of the program.
type laterFlags map[string][]*laterFlag

// collect adds the flags of a command. cobra must not have merged them yet.
func (l laterFlags) collect(cmd *cobra.Command, path string, hasOwnMain bool) {
	for set, path := range map[*pflag.FlagSet]string{cmd.Flags(): path, cmd.PersistentFlags(): ofAllCommands} {
		set.VisitAll(func(f *pflag.Flag) {
			if c := claimOf(path, f.Name, hasOwnMain); c != kolks {
				l.add(f, c, set)
			}
		})
	}
}

// collectBelow is collect for a command and all below it.
func (l laterFlags) collectBelow(cmd *cobra.Command, path string, hasOwnMain bool) {
	l.collect(cmd, path, hasOwnMain)
	for _, sub := range cmd.Commands() {
		l.collectBelow(sub, path+" "+sub.Name(), hasOwnMain)
	}
}

func (l laterFlags) add(f *pflag.Flag, c claim, set *pflag.FlagSet) {
	for _, known := range l[f.Name] {
		if known.Flag == f { // the results of Commands share some flags
			known.sets = append(known.sets, set)
			return
		}
	}
	l[f.Name] = append(l[f.Name], &laterFlag{f, c, []*pflag.FlagSet{set}})
}

func (l laterFlags) has(f *pflag.Flag) bool {
	return slices.ContainsFunc(l[f.Name], func(known *laterFlag) bool { return known.Flag == f })
}

// yieldTo lets a flag of the program get its value on all commands. A second call does nothing.
// Afterwards a look-up by name may find the program's value, so read a new flag by its variable.
func (l laterFlags) yieldTo(own *pflag.Flag) {
	all := l[own.Name]
	delete(l, own.Name)
	for _, f := range all {
		hasSameForm := (f.NoOptDefVal == "") == (own.NoOptDefVal == "")
		if f.claim == programsAndKolks && hasSameForm {
			f.Value = sharedValue{f.Value, ownValue{own.Value, own}}
		} else {
			f.Value, f.NoOptDefVal = ownValue{own.Value, own}, own.NoOptDefVal
			f.Usage, f.DefValue, f.Hidden = own.Usage, own.DefValue, own.Hidden
		}
		for _, set := range f.sets {
			addShorthand(set, own)
		}
	}
}

// addShorthand keeps the shorthand of a flag. cobra does not inherit a flag whose name is taken.
func addShorthand(set *pflag.FlagSet, own *pflag.Flag) {
	if own.Shorthand != "" && set.ShorthandLookup(own.Shorthand) == nil {
		set.AddFlag(&pflag.Flag{Name: own.Name + "-shorthand", Shorthand: own.Shorthand, Hidden: true,
			Value: ownValue{own.Value, own}, NoOptDefVal: own.NoOptDefVal})
	}
}

// yieldToParents calls yieldTo for the persistent flags of the parents that the program gives cmd
// later. cobra has no hook before it parses, but it looks up the name of each inherited flag.
// A program's SetGlobalNormalizationFunc replaces this function, and kolk's flags then stay.
func (l laterFlags) yieldToParents(cmd *cobra.Command) {
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		for p := cmd.Parent(); p != nil && l[name] != nil; p = p.Parent() {
			if own := p.PersistentFlags().Lookup(name); own != nil {
				l.yieldTo(own)
			}
		}
		return pflag.NormalizedName(name)
	})
}

// ownValue sets a flag of the program that the parser does not see.
type ownValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v ownValue) Set(text string) error {
	v.flag.Changed = true
	return v.Value.Set(text)
}

// sharedValue is kolk's value of a flag that is also the program's. A text that only one of the two
// accepts was meant for that one.
type sharedValue struct {
	pflag.Value
	own ownValue
}

func (v sharedValue) Set(text string) error {
	ownErr, kolksErr := setOrKeep(v.own.Value, text), setOrKeep(v.Value, text)
	if ownErr == nil {
		v.own.flag.Changed = true
	}
	if kolksErr == nil {
		return nil
	}
	return ownErr
}

// setOrKeep sets a value, or leaves it as it was. A number that refuses a text becomes zero.
func setOrKeep(v pflag.Value, text string) error {
	before := v.String()
	err := v.Set(text)
	if err != nil && v.String() != before {
		return errors.Join(err, v.Set(before))
	}
	return err
}
