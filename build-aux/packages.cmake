# What an installation contains, and the Debian packages that ./package makes of it. A package is a
# component of the same name; the default is `fanmill`.
include(GNUInstallDirs)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME fanmill)

install(TARGETS fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker fanmill-relay)
install(FILES $<TARGET_FILE_DIR:fanmill>/fanmill-cancel TYPE BIN)  # a link to fanmill
install(PROGRAMS deploy/local.sh deploy/ssh.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/fanmill/deploy)
install(FILES deploy/common.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/fanmill/deploy)
install(DIRECTORY deploy/kubernetes DESTINATION ${CMAKE_INSTALL_DATADIR}/fanmill/deploy)
install(DIRECTORY ${PROJECT_BINARY_DIR}/share/systemd DESTINATION lib)

install(DIRECTORY ${PROJECT_BINARY_DIR}/share/man/ DESTINATION ${CMAKE_INSTALL_MANDIR})
install(FILES ${PROJECT_BINARY_DIR}/share/completion.bash
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME fanmill)
set(completion_zsh ${PROJECT_BINARY_DIR}/share/completion.zsh)
install(CODE "set(share ${CMAKE_INSTALL_DATADIR})\nset(zsh ${completion_zsh})")
install(CODE [[
  file(GLOB pages "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${share}/man/man1/fanmill*.1")
  execute_process(COMMAND gzip -9nf ${pages} COMMAND_ERROR_IS_FATAL ANY)
  # Debian's zsh reads vendor-completions below /usr, and site-functions below /usr/local.
  string(REGEX MATCH "/usr/?$" is_vendor "${CMAKE_INSTALL_PREFIX}")
  set(folder site-functions)
  if(is_vendor)
    set(folder vendor-completions)
  endif()
  file(INSTALL ${zsh} DESTINATION "${CMAKE_INSTALL_PREFIX}/${share}/zsh/${folder}" RENAME _fanmill)
]])

install(FILES README.md CHANGELOG.md CONTRIBUTING.md LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs examples DESTINATION ${CMAKE_INSTALL_DOCDIR} PATTERN __pycache__ EXCLUDE)
install(FILES deploy/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/deploy)
install(FILES proto/PROTOCOL.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/proto)
foreach(top archive batch build-aux cli fleet lib monitor pipeline slurm ventilator worker)
  file(GLOB_RECURSE pages RELATIVE ${PROJECT_SOURCE_DIR} ${top}/DESIGN*.md)
  foreach(page IN LISTS pages)
    cmake_path(GET page PARENT_PATH folder)
    install(FILES ${page} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder})
  endforeach()
endforeach()

# Declares a package. It contains code of the libraries that follow, whose licences ask for their notices.
macro(fanmill_package name)
  list(APPEND CPACK_COMPONENTS_ALL ${name})
  string(TOUPPER ${name} upper_name)
  set(CPACK_DEBIAN_${upper_name}_PACKAGE_NAME ${name})
  install(FILES build-aux/copyright DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${name} COMPONENT ${name})
  foreach(library ${ARGN})
    install(FILES /usr/share/doc/${library}-dev/copyright OPTIONAL COMPONENT ${name}
            DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${name}/licences RENAME ${library})
  endforeach()
endmacro()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
# Otherwise the umask of the moment decides.
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE
    GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PACKAGE_CONTACT "Fanmill developers <fanmill@localhost>")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)

fanmill_package(fanmill cppzmq libabsl libcli11 libfmt libprotobuf libspdlog libsqlite3 libzstd nettle
                libarchive libdeflate libtomlplusplus libutf8proc nlohmann-json3)
set(CPACK_DEBIAN_FANMILL_PACKAGE_SECTION utils)
set(CPACK_DEBIAN_FANMILL_PACKAGE_SHLIBDEPS ON)
# `fanmill dashboard` loads it on demand, so dpkg-shlibdeps does not see it.
set(CPACK_DEBIAN_FANMILL_PACKAGE_DEPENDS libmicrohttpd12)
set(CPACK_DEBIAN_FANMILL_PACKAGE_SUGGESTS openssh-client)
set(CPACK_COMPONENT_FANMILL_DESCRIPTION "run commands in parallel, on one machine or on many
Fanmill runs thousands to millions of commands in parallel. Each task has
exactly one result, even if workers or servers are killed. An interrupted run
resumes where it stopped, and a report shows how the time was spent.")

set(shared_parts ${fanmill_zstd_library} ${fanmill_libarchive_library} ${fanmill_libdeflate_library}
    ${fanmill_libutf8proc_library})
list(FILTER shared_parts EXCLUDE REGEX "\\.a$")
if(absl_archives AND NOT shared_parts AND NOT FANMILL_SANITIZE)
  add_subdirectory(build-aux/library)
  fanmill_package(libfanmill-dev cppzmq libabsl libarchive libdeflate libfmt libprotobuf libspdlog libutf8proc
                  libzstd nlohmann-json3)
else()
  message(STATUS "libfanmill.a is left out: it needs static libraries of Abseil and the other parts, and no sanitizer")
endif()
set(CPACK_DEBIAN_LIBFANMILL-DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBFANMILL-DEV_PACKAGE_DEPENDS libzmq3-dev)
# The library loads nettle on demand. Debian 13 calls the package libnettle8t64, which provides this name.
set(CPACK_DEBIAN_LIBFANMILL-DEV_PACKAGE_RECOMMENDS "fanmill, libnettle8")
set(CPACK_COMPONENT_LIBFANMILL-DEV_DESCRIPTION "C++ library for Fanmill
Headers and a static library for programs that submit tasks to a Fanmill
cluster, and for tools that run such tasks.")

fanmill_package(python3-fanmill)
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_SECTION python)
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_DEPENDS
    "python3 (>= 3.10), python3-cloudpickle, python3-protobuf, python3-zmq, python3-zstandard")
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_RECOMMENDS "fanmill")
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_LIST_DIR}/python3-fanmill/postinst
    ${CMAKE_CURRENT_LIST_DIR}/python3-fanmill/prerm)
set(CPACK_DEBIAN_PYTHON3-FANMILL_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_COMPONENT_PYTHON3-FANMILL_DESCRIPTION "Python package for Fanmill
Maps Python functions over many values in parallel, on one machine or on a
Fanmill cluster.")

include(CPack)
