# zsh looks for completions below /usr/share alone, so the setup file of ROS 2 brings them.
fpath+=("${${(%):-%x}:a:h:h:h}/zsh/site-functions")
if (( $+functions[compdef] )); then
  autoload -Uz _shoal
  compdef _shoal shoal
fi
