# Command templates: placeholders, the shell's quoting, several values in one payload. Pure.
add_library(fanmill_command STATIC caller_variables.cc like_dash.cc named_words.cc placeholders.cc script_marks.cc
            shell_context.cc shell_quote.cc strict_shell.cc task_environment.cc template.cc values.cc)
target_link_libraries(fanmill_command PUBLIC fanmill_core)
