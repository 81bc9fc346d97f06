# complete.zsh DIRECTORY DUMP LINE - what zsh offers, one a line, when TAB is pressed behind LINE and completions are in
# DIRECTORY. A zsh of its own on a terminal of its own does it: nothing of its completion system is played. What it finds
# out about all completions of this system, which takes most of the time, is kept in the file DUMP for the next call.
zmodload zsh/zpty

setup=$(mktemp) || exit
cat >$setup <<'END'
PROMPT= RPROMPT=
autoload -Uz compinit
compinit -u -C -d $dump
bindkey '^I' complete-word
zstyle ':completion:*' insert-tab false
first() { print BEGIN }
last() { print END }
compprefuncs=(first)
comppostfuncs=(last)
# Each completion function calls this one. With -O, -A or -D it only asks what would match.
compadd() {
    if [[ " ${(j: :)@[1,(i)(-|--)]} " == *\ -[a-zA-Z]#[OAD]\ * ]]; then
        builtin compadd "$@"
        return
    fi
    local -a hits
    builtin compadd -O hits "$@"
    (( $#hits )) && print -rl -- $hits
    builtin compadd "$@"
}
# Keys that are pressed before the line editor runs may be lost.
zle-line-init() { print rea''dy }
zle -N zle-line-init
END

zpty line "zsh -f -i"
zpty -w line "fpath=(${(q)1} \$fpath); dump=${(q)2}; source $setup"
zpty -r line seen '*ready*'
rm -f $setup
zpty -w -n line "$3"$'\t'
while zpty -r line text $'*\n'; do
    text=${text%$'\n'}
    text=${text%$'\r'}
    case $text in
    *BEGIN*) on=1 ;;
    *END*) break ;;
    *) (( on )) && print -r -- $text ;;
    esac
done
zpty -d line
