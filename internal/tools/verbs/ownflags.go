package verbs

import (
	"errors"
	"flag"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// If the program declares a flag with the name of one of kolk's, both flags get the value. If only
// one of the two takes a value, no command line suits both, and all commands refuse to run.

// AddGoFlags adds the program's own flags to the last result of Root.
func (e *Env) AddGoFlags(root *cobra.Command, set *flag.FlagSet) {
	set.VisitAll(func(goFlag *flag.Flag) {
		own := pflag.PFlagFromGoFlag(goFlag)
		own.Shorthand = "" // see twoDashes
		e.declared.shareWith(own)
		if root.PersistentFlags().Lookup(own.Name) == nil {
			root.PersistentFlags().AddFlag(own)
		}
	})
}

// kolksFlags has the flags of kolk's commands.
type kolksFlags struct {
	// unshared has, by name, the flags that pass no value on yet, with the sets that they are in.
	unshared map[string]map[*pflag.Flag][]*pflag.FlagSet
	clash    error
}

// add adds the flags of a command and of all below it. cobra must not have merged them yet.
func (k *kolksFlags) add(cmd *cobra.Command) {
	if k.unshared == nil {
		k.unshared = make(map[string]map[*pflag.Flag][]*pflag.FlagSet)
	}
	for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if k.unshared[f.Name] == nil {
				k.unshared[f.Name] = make(map[*pflag.Flag][]*pflag.FlagSet)
			}
			k.unshared[f.Name][f] = append(k.unshared[f.Name][f], set)
		})
	}
	for _, sub := range cmd.Commands() {
		k.add(sub)
	}
}

// shareWith passes the values of kolk's flags on to a flag of the program with the same name.
func (k *kolksFlags) shareWith(own *pflag.Flag) {
	all := k.unshared[own.Name]
	delete(k.unshared, own.Name)
	for f, sets := range all {
		if (f.NoOptDefVal == "") != (own.NoOptDefVal == "") {
			k.clash = exit(Usage, "the program and kolk both have a flag --%s, and only one of the two takes a value; "+
				"rename the program's flag", own.Name)
		}
		f.Value = both{f.Value, ownValue{own.Value, own}}
		for _, set := range sets {
			addShorthand(set, own)
		}
	}
}

// shareWithParents calls shareWith for the persistent flags of the parents that the program gives
// cmd later. cobra has no hook before it parses, but it looks up the name of each inherited flag.
// A program's SetGlobalNormalizationFunc replaces this function, and only kolk gets the value then.
func (k *kolksFlags) shareWithParents(cmd *cobra.Command) {
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		for p := cmd.Parent(); p != nil && k.unshared[name] != nil; p = p.Parent() {
			if own := p.PersistentFlags().Lookup(name); own != nil {
				k.shareWith(own)
			}
		}
		return pflag.NormalizedName(name)
	})
}

// addShorthand keeps the shorthand of a flag. cobra does not inherit a flag whose name is taken.
func addShorthand(set *pflag.FlagSet, own *pflag.Flag) {
	if own.Shorthand != "" && set.ShorthandLookup(own.Shorthand) == nil {
		set.AddFlag(&pflag.Flag{Name: own.Name + "-shorthand", Shorthand: own.Shorthand, Hidden: true,
			Value: ownValue{own.Value, own}, NoOptDefVal: own.NoOptDefVal})
	}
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

// both is kolk's value of a flag that is also the program's.
type both struct {
	pflag.Value
	own ownValue
}

func (b both) Set(text string) error { return errors.Join(b.Value.Set(text), b.own.Set(text)) }
