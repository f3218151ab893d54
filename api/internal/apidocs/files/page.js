"use strict";
// Shows the document that the address names (?document=stack-b), and goes to another when one is chosen.
(() => {
  const choice = document.getElementById("document");
  const wanted = new URLSearchParams(location.search).get("document");
  if ([...choice.options].some((option) => option.value === wanted)) {
    choice.value = wanted;
  }
  choice.addEventListener("change", () => {
    location.assign("?document=" + encodeURIComponent(choice.value));
  });
  document.getElementById("source").href = "../openapi/" + choice.value + ".yaml";

  // In a list of 150 entries or more, Swagger UI renders only those on the screen, so the browser's
  // search misses the others. A separate list for each tag stays below that number.
  const listPerTag = (List, { React }) => (props) => {
    const all = props.specSelectors.taggedOperations();
    return all.keySeq().toArray().map((tag) => {
      const ofTag = all.filter((_, name) => name === tag);
      const specSelectors = { ...props.specSelectors, taggedOperations: () => ofTag };
      return React.createElement(List, { ...props, key: tag, specSelectors });
    });
  };

  SwaggerUIBundle({
    url: choice.value + ".yaml", // the same document, with all that it refers to in one piece
    dom_id: "#page",
    plugins: [{ wrapComponents: { operations: listPerTag } }],
    deepLinking: true,
    docExpansion: "list",
    defaultModelsExpandDepth: 0,
    persistAuthorization: false, // a key is forgotten with the page
    queryConfigEnabled: false, // the address can't point the page, and a key typed into it, at another document
    validatorUrl: null, // nobody else is asked whether the document is valid
  });
})();
